/** The kinds of panels, in one style. Each has a description and a unit. */
import * as bargauge from "@grafana/grafana-foundation-sdk/bargauge";
import * as common from "@grafana/grafana-foundation-sdk/common";
import * as dashboard from "@grafana/grafana-foundation-sdk/dashboard";
import * as prometheus from "@grafana/grafana-foundation-sdk/prometheus";
import * as stat from "@grafana/grafana-foundation-sdk/stat";
import * as timeseries from "@grafana/grafana-foundation-sdk/timeseries";

export const DATA_SOURCE = { type: "prometheus", uid: "${datasource}" };

export type Panel = stat.PanelBuilder | bargauge.PanelBuilder | timeseries.PanelBuilder;

/** The colour of the lowest values, and each other colour with the value at which it begins. */
type Colours = [string, ...[number, string][]];

interface Content {
  title: string;
  description: string;
  /** Grafana's id of a unit; `locale` is a number with all its digits. */
  unit: "locale" | "short" | "cps" | "percentunit" | "s" | "bytes";
  /** Each query, and the name of its series, in which `{{label}}` is a label's value. */
  queries: [query: string, legend: string][];
  /** The text if the queries return nothing. */
  empty?: string;
}

interface Current extends Content {
  decimals?: number;
  colours?: Colours;
}

function fill(panel: Panel, content: Content, when: "instant" | "range"): void {
  panel.title(content.title).description(content.description).unit(content.unit).datasource(DATA_SOURCE);
  for (const [index, [query, legend]] of content.queries.entries()) {
    const target = new prometheus.DataqueryBuilder().datasource(DATA_SOURCE).expr(query).legendFormat(legend);
    panel.withTarget(target.refId(String.fromCharCode(65 + index))[when]());
  }
  if (content.empty !== undefined) {
    panel.noValue(content.empty);
  }
}

function fillCurrent(panel: stat.PanelBuilder | bargauge.PanelBuilder, content: Current): void {
  fill(panel, content, "instant");
  const [base, ...above] = content.colours ?? ["blue"];
  const steps = [{ value: null, color: base }, ...above.map(([value, color]) => ({ value, color }))];
  panel
    .thresholds(new dashboard.ThresholdsConfigBuilder().mode(dashboard.ThresholdsMode.Absolute).steps(steps))
    .colorScheme(new dashboard.FieldColorBuilder().mode(dashboard.FieldColorModeId.Thresholds))
    .reduceOptions(new common.ReduceDataOptionsBuilder().calcs(["lastNotNull"]).values(false));
  if (content.decimals !== undefined) {
    panel.decimals(content.decimals);
  }
}

function hasLabels(content: Content): boolean {
  return content.queries.some(([, legend]) => legend.includes("{{"));
}

/** One large number for each series, as of the end of the time range. */
export function figure(content: Current): stat.PanelBuilder {
  const panel = new stat.PanelBuilder()
    .height(5)
    .graphMode(common.BigValueGraphMode.None)
    .colorMode(common.BigValueColorMode.Value)
    .textMode(hasLabels(content) ? common.BigValueTextMode.ValueAndName : common.BigValueTextMode.Value);
  fillCurrent(panel, content);
  return panel;
}

/** One bar for each series of a query, as of the end of the time range. */
export function bars(content: Current & { queries: [[string, string]] }): bargauge.PanelBuilder {
  // Without a display name, Grafana does not name a bar that is the only one.
  const name = content.queries[0][1].replace(/\{\{(\w+)\}\}/g, (_, label: string) => `\${__field.labels.${label}}`);
  const panel = new bargauge.PanelBuilder()
    .height(8)
    .min(0)
    .displayName(name)
    .orientation(common.VizOrientation.Horizontal)
    .displayMode(common.BarGaugeDisplayMode.Basic);
  fillCurrent(panel, content);
  return panel;
}

/** Lines over the time range. */
export function graph(content: Content): timeseries.PanelBuilder {
  const legend = new common.VizLegendOptionsBuilder()
    .showLegend(true)
    .displayMode(common.LegendDisplayMode.List)
    .placement(common.LegendPlacement.Bottom);
  const tooltip = new common.VizTooltipOptionsBuilder()
    .mode(common.TooltipDisplayMode.Multi)
    .sort(common.SortOrder.Descending);
  const panel = new timeseries.PanelBuilder().height(8).axisSoftMin(0).fillOpacity(8).legend(legend).tooltip(tooltip);
  fill(panel, content, "range");
  return panel;
}
