import { launchBrowser } from '../../dashboards/support/browser.ts';
import { consoleUrlOf, loginLinkOf } from '../../dashboards/support/session.ts';
import type { TestMesh } from '../../support/mesh.ts';
import type { OwnFigure } from '../tell.ts';
import { against, medians } from './compare.ts';
import { DAY_S, publish } from './history.ts';
import { command, type Sites } from './sites.ts';

/** Maps CSS selectors to texts. A page has finished loading once each selector matches an element that contains its text. */
type Expected = Record<string, string>;
const HOME = { main: '°C', article: '24 h' };
const METER = {
  '[data-metric=energy] .legend': 'total',
  '[data-metric=power]:has(canvas) .legend': ' W',
  '[data-metric=voltage]:has(canvas) .legend': ' V',
};
const ENERGY = { '.energy-totals': 'standing charge', '.energy-meters': 'Unmetered rest', table: 'From the grid' };
const ROLES = [
  'grid',
  'export',
  'solar',
  ...Array(5).fill('consumer'),
  ...Array(2).fill('consumer --parent meter3:energy'),
];
const TARIFF = '0.30 --currency EUR --from 2020-01-01 --rate 22:00-06:00=0.18 --standing 0.5/day --credit 0.08';

/** The time from navigation until a page is painted with its history, with an empty browser cache. */
export async function pages(sites: Sites): Promise<OwnFigure[]> {
  const [aged, empty] = await Promise.all([sites.open('aged'), sites.open('empty')]);
  await Promise.all([aged, empty].map(({ endpoints }) => publish(endpoints, 120, 50)));
  await using cleanup = new AsyncDisposableStack();
  for (const node of [aged, empty]) cleanup.defer(() => node.destroy());
  for (const [at, role] of ROLES.entries()) await command(aged, `meter set meter${at}:energy ${role}`);
  await command(aged, `price set electricity ${TARIFF}`);
  // The date halfway through the history. The year view is opened at this date, to show the calendar year with the most data.
  const middle = new Date((sites.endS - (sites.days * DAY_S) / 2) * 1_000).toISOString().slice(0, 10);
  const { context } = cleanup.adopt(await launchBrowser(), (browser) => browser.close());
  const page = await context.newPage();
  const devtools = await context.newCDPSession(page);
  const load = (node: TestMesh, path: string, expected: Expected) => async (): Promise<number> => {
    await context.request.get(loginLinkOf(node));
    await page.goto('about:blank');
    await devtools.send('Network.clearBrowserCache');
    await page.goto(consoleUrlOf(node) + path, { waitUntil: 'commit' });
    return page.evaluate(async (all) => {
      const isShown = ([selector, text]: [string, string]): boolean =>
        [...document.querySelectorAll(selector)].some(({ textContent }) => textContent?.includes(text));
      do {
        // biome-ignore lint/performance/useDomNodeTextContent: only the visible text counts
        if (performance.now() > 60_000) throw new Error(`The page stays incomplete: ${document.body.innerText}`);
        await new Promise(requestAnimationFrame);
      } while (!all.every(isShown));
      return performance.now();
    }, Object.entries(expected));
  };
  const [emptyMs = 0, ...times] = await medians(9, [
    load(empty, '/', HOME),
    load(aged, '/', HOME),
    ...['30d', '365d'].map((range) => load(aged, `/devices/meter0?range=${range}`, METER)),
    ...['day', `month&date=${sites.month}-01`, `year&date=${middle}`].map((period) =>
      load(aged, `/energy?period=${period}`, ENERGY),
    ),
  ]);
  return ['Home', "a meter's month", "a meter's year", "Energy's day", "Energy's month", "Energy's year"].map(
    (name, at) => against(`console, ${name}`, 'ms', [times[at] as number, emptyMs], "an empty site's Home", 1.5),
  );
}
