/** The tests against a real cluster. They run in order, in one tab; the last one stops the cluster. */
import assert from "node:assert/strict";

export const tests = {
  async "the demo fills the page"({ tab }) {
    await tab.shows("#figures", /€[\d,]+\.\d\d/);
    await tab.shows("#figures", /¥[\d,]+/);
    await tab.shows("#operations tbody", /payments\.charge/);
    await tab.shows("#tenants tbody", /demo-shop\/berlin/);
    await tab.shows("#balance tbody", /demo-shop.*payments\.charge/);
    await tab.shows("#nodes .state", /^up\nup\nup$/);
    assert.equal((await tab.texts("#shards tbody tr")).length, 3);
    assert.doesNotMatch(await tab.text("main"), /\b(NaN|null|undefined|Invalid)\b|\[object/);
  },

  async "the constant key raises an alarm, which the keyboard opens"({ tab }) {
    await tab.shows("#alarms summary", /hot key.*demo-shop\/osaka · payments\.charge/, 400_000);
    assert.match(await tab.page.title(), /\d alarms? · Hapax$/);
    const isThere = () => document.activeElement.matches("summary") && document.activeElement.textContent.startsWith("hot key");
    for (let presses = 0; !(await tab.page.evaluate(isThere)); presses++) {
      assert.ok(presses < 20, "the tab key does not reach the alarm");
      await tab.page.keyboard.press("Tab");
    }
    assert.equal(await tab.page.$eval(":focus", (it) => getComputedStyle(it).outlineStyle), "solid");
    await tab.page.keyboard.press("Enter");
    assert.match(await tab.text("details[open] .evidence"), /Since.*Examples/);
    assert.match(await tab.text("details[open] .command code"), /^hapax --cluster 127\.0\.0\.1:\d+ --tenant demo-shop\/osaka [^`]+$/);
  },

  async "axe finds nothing, and the page fits a phone"({ tab }) {
    await tab.assertAccessible();
    await tab.assertFits(320);
  },

  async "the page asks only for its state, and the console is silent"({ tab, demo }) {
    assert.deepEqual([...new Set(tab.requests)], [demo.url, `${demo.url}state.json`]);
    assert.deepEqual(tab.complaints, []);
  },

  async "the policy stops a script that is not the page's"({ tab }) {
    const hasRun = await tab.page.evaluate(() => {
      const script = document.createElement("script");
      script.append("window.hasRun = true");
      document.body.append(script);
      return window.hasRun === true;
    });
    assert.equal(hasRun, false);
  },

  async "when the cluster stops, the page says that it is old"({ tab, demo }) {
    assert.equal(await demo.stop(), 0);
    await tab.shows("#problem", /cannot be reached.*is old/);
    assert.equal(await tab.page.title(), "No answer · Hapax");
  },
};
