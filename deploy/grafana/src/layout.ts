/** A dashboard's variables, links and grid. */
import * as dashboard from "@grafana/grafana-foundation-sdk/dashboard";
import { DATA_SOURCE, type Panel } from "./panels.js";
import { JOB, OPERATION } from "./queries.js";

const GRID_WIDTH = 24;
const TAG = "hapax";

function choice(name: string, title: string, series: string, label: string): dashboard.QueryVariableBuilder {
  const query = `label_values(${series}, ${label})`;
  return new dashboard.QueryVariableBuilder(name)
    .label(title)
    .datasource(DATA_SOURCE)
    .query(query)
    .definition(query)
    .refresh(dashboard.VariableRefresh.OnTimeRangeChanged)
    .sort(dashboard.VariableSort.AlphabeticalAsc);
}

function filter(...what: Parameters<typeof choice>): dashboard.QueryVariableBuilder {
  return choice(...what).multi(true).includeAll(true).allValue(".*").current({ text: "All", value: "$__all" });
}

const FILTERS = {
  operation: () => filter("operation", "Operation", `hapax_slo_calls_total{${JOB}}`, "operation"),
  tenant: () =>
    filter("tenant", "Tenant", `hapax_duplicates_stopped_total{${OPERATION}}`, "tenant").description(
      "OTHER stands for all tenants without a label of their own.",
    ),
  node: () => filter("node", "Node", `up{${JOB}}`, "instance"),
  route: () => filter("route", "Route", "hapax_region_home", "route"),
};

interface Page {
  name: string;
  description: string;
  /** The start of the time range, such as `now-1h`. */
  from: string;
  refresh: string;
  /** Whether it has no variable *Cluster*. */
  showsAllClusters?: true;
  filters: (keyof typeof FILTERS)[];
  /** The lines of panels under each heading. The panels of a line share its width equally. */
  sections: Record<string, Panel[][]>;
}

/** Builds a dashboard. Throws if a line cannot fill the grid's width. */
export function page(content: Page) {
  const others = new dashboard.DashboardLinkBuilder("Hapax")
    .type(dashboard.DashboardLinkType.Dashboards)
    .tags([TAG])
    .includeVars(true)
    .keepTime(true);
  // eslint-disable-next-line @typescript-eslint/no-deprecated -- Grafana before version 12 cannot read the newer schema.
  const builder = new dashboard.DashboardBuilder(`Hapax: ${content.name}`)
    .uid(`hapax-${content.name.toLowerCase()}`)
    .description(content.description)
    .tags([TAG])
    .link(others)
    .time({ from: content.from, to: "now" })
    .refresh(content.refresh)
    .tooltip(dashboard.DashboardCursorSync.Crosshair)
    .withVariable(new dashboard.DatasourceVariableBuilder("datasource").label("Data source").type("prometheus"));
  if (!content.showsAllClusters) {
    builder.withVariable(choice("job", "Cluster", "hapax_shards_stopped", "job"));
  }
  for (const name of content.filters) {
    builder.withVariable(FILTERS[name]());
  }
  let id = 0;
  for (const [heading, lines] of Object.entries(content.sections)) {
    builder.withRow(new dashboard.RowBuilder(heading).id(++id));
    for (const line of lines) {
      if (GRID_WIDTH % line.length !== 0) {
        throw new Error(`${heading}: ${String(line.length)} panels cannot share a line`);
      }
      for (const panel of line) {
        builder.withPanel(panel.id(++id).span(GRID_WIDTH / line.length));
      }
    }
  }
  return builder.build();
}
