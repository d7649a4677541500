import { tmpdir } from 'node:os';
import mqtt from 'mqtt';
import type { Page } from 'playwright-core';
import { eventually } from '../../cli/clients/eventually.ts';
import { basicAuthHeader } from '../../core/auth/index.ts';
import { meshTopic } from '../../core/protocol/index.ts';
import type { DeviceList } from '../../dashboards/console/model/types.ts';
import { launchBrowser } from '../dashboards/support/browser.ts';
import { fleetOf, type TestDevice } from '../dashboards/support/fleet.ts';
import { loginLinkOf } from '../dashboards/support/session.ts';
import { TestMesh } from '../support/mesh.ts';
import { median } from './figures.ts';
import { FLAG, readOptions, runIn, TEXT, wholeNumber } from './program.ts';
import { figureOf, tellFigures } from './tell.ts';

const GOAL_MS = 1_000;
const READING_INTERVAL_MS = 10_000;
const TICK_MS = 100;
const DAY_MS = 86_400_000;
const HOME_TILES = 60;
const WRITE_LINES = 20_000;
const SETUP_TIMEOUT_MS = 180_000;

const HELP = `npm run bench -- console [OPTIONS]

Starts \`lattice serve\`, to which every device reports each 10 s, and opens pages in Chromium with an empty
cache. Measures the time until a location of Home is painted with values, and with 24-hour lows and highs; until the device list is painted,
searched and sorted; and until a chart shows a year of readings, one a minute, without rollups (medians of 7).
Exit code 1 when a goal is missed, 2 when it cannot run.

  --devices N   default: 10000
  --quick       500 devices, a tenth of the history and 3 runs
  --json        ends in one line of figures
  --help        this text

Example:
  $ npm run bench -- console --devices 20000`;

const options = readOptions(HELP, { quick: FLAG, devices: TEXT });
const fleet = fleetOf(wholeNumber('devices', options.devices, options.quick ? 500 : 10_000));

await runIn(tmpdir(), 'bench-console', async (folder) => {
  await using cleanup = new AsyncDisposableStack();
  const mesh = cleanup.adopt(await TestMesh.prepare(folder), (started) => started.destroy());
  mesh.command = 'serve';
  await mesh.up();
  await writeHistory(mesh);
  cleanup.defer(await startFleet(mesh));
  const { context } = cleanup.adopt(await launchBrowser(), (browser) => browser.close());
  const page = await context.newPage();
  await page.goto(loginLinkOf(mesh));
  const devtools = await context.newCDPSession(page);

  const runs: Awaited<ReturnType<typeof measure>>[] = [];
  for (let run = 0; run < (options.quick ? 3 : 7); run++) {
    runs.push(await measure(page, mesh.endpoints.console, () => devtools.send('Network.clearBrowserCache')));
  }
  const figure = (name: string, key: keyof (typeof runs)[number]) => {
    const ms = Math.round(median(runs.map((run) => run[key])));
    return figureOf(name, ms, 'ms', `at most ${GOAL_MS}`, ms <= GOAL_MS);
  };
  const figures = [
    figure('home page usable', 'homeMs'),
    figure('home page with 24-hour extremes', 'extremesMs'),
    figure('device list usable', 'loadMs'),
    figure('search', 'searchMs'),
    figure('sort', 'sortMs'),
    figure("a year's chart", 'yearMs'),
  ];
  tellFigures('console', [figureOf('devices', fleet.length, ''), ...figures], options.json);
});

async function measure(page: Page, origin: string, clearCache: () => Promise<unknown>) {
  let startMs = 0;
  /** The time from the last action until the first match of `selector` is painted with the expected text. */
  const painted = async (selector: string, isDone: (text: string) => boolean): Promise<number> => {
    await eventually(
      async () => {
        const text = await page.evaluate(async (wanted) => {
          await new Promise(requestAnimationFrame);
          return document.querySelector(wanted)?.textContent ?? '';
        }, selector);
        if (!isDone(text)) throw new Error(`${selector} shows "${text}".`);
      },
      30_000,
      5,
    );
    return performance.now() - startMs;
  };
  const act = (action: () => Promise<unknown>): Promise<unknown> => {
    startMs = performance.now();
    return action();
  };
  const open = async (path: string): Promise<void> => {
    await page.goto('about:blank');
    await clearCache();
    await act(() => page.goto(new URL(path, origin).href, { waitUntil: 'commit' }));
  };

  await open('/?location=Cellar');
  const homeMs = await painted('article', (text) => text.includes('°C'));
  const extremesMs = await painted('article', (text) => text.includes('24 h'));

  await open('/devices');
  const loadMs = await painted('tbody tr', (text) => text.includes('°C'));
  const before = (await page.locator('tbody tr').first().getAttribute('data-key'))!;
  await act(() => page.getByRole('button', { name: 'Device', exact: true }).click());
  const sortMs = await painted('tbody tr', (text) => text.includes('°C') && !text.includes(before));
  const { id } = fleet[fleet.length >> 1]!;
  await act(() => page.getByRole('searchbox').fill(id));
  const searchMs = await painted('tbody tr', (text) => text.includes(id));

  await open(`/explore?device=${fleet[0]!.id}&metric=temperature&range=365d`);
  const yearMs = await painted('[data-metric=temperature]:has(canvas) .legend', (text) => text.includes('°C'));
  return { homeMs, extremesMs, loadMs, searchMs, sortMs, yearMs };
}

/** Stores a year of the first device, and a day of each device on the first page of the cellar. */
async function writeHistory({ endpoints: { store, site, username, password } }: TestMesh): Promise<void> {
  const nowMs = Date.now();
  const write = async (lines: string[]): Promise<void> => {
    const headers = { authorization: basicAuthHeader(username, password) };
    const body = lines.join('\n');
    const response = await fetch(`${store.url}/write?db=lattice&precision=ms`, { method: 'POST', headers, body });
    if (!response.ok) throw new Error(`The store refused the history: ${await response.text()}`);
  };
  const line = ({ id, metricsAt }: TestDevice, atMs: number, value = Number(metricsAt(atMs)['temperature'])): string =>
    `reading,device=${id},site=${site} temperature=${value.toFixed(2)} ${atMs}`;
  const fill = async (device: TestDevice, spanMs: number, stepMs: number): Promise<void> => {
    const lines: string[] = [];
    for (let atMs = nowMs - spanMs; atMs < nowMs; atMs += stepMs * (options.quick ? 10 : 1))
      if (lines.push(line(device, atMs)) === WRITE_LINES) await write(lines.splice(0));
    if (lines.length > 0) await write(lines);
  };
  await fill(fleet[0]!, 365 * DAY_MS, 60_000);
  const firstPage = fleet.toSorted((a, b) => a.area.localeCompare(b.area)).slice(0, HOME_TILES);
  for (const device of firstPage) await fill(device, DAY_MS, READING_INTERVAL_MS);
}

/** Resolves, with a function that stops the fleet, once the console lists every device. */
async function startFleet(mesh: TestMesh): Promise<() => Promise<void>> {
  const { username, password, site, console: consoleUrl } = mesh.endpoints;
  const { host, port } = mesh.broker(0);
  const client = await mqtt.connectAsync({ host, port, username, password });
  const report = ({ id, metricsAt }: TestDevice): void => {
    client.publish(meshTopic(site, id, 'state'), JSON.stringify(metricsAt(Date.now())));
  };
  for (const { id, name, area } of fleet) {
    client.publish(meshTopic(site, id, 'meta'), JSON.stringify({ name, area }), { retain: true });
  }
  let sent = 0;
  const startMs = performance.now();
  const timer = setInterval(() => {
    const due = ((performance.now() - startMs) / READING_INTERVAL_MS) * fleet.length;
    while (sent < due) report(fleet[sent++ % fleet.length]!);
  }, TICK_MS);
  const headers = { authorization: basicAuthHeader(username, password) };
  await eventually(
    async () => {
      const response = await fetch(new URL('/api/devices?show=online&limit=1', consoleUrl), { headers });
      const { matched } = (await response.json()) as DeviceList;
      if (matched < fleet.length) throw new Error(`The console lists ${matched} of ${fleet.length} devices as online.`);
    },
    SETUP_TIMEOUT_MS,
    1_000,
  );
  return async () => {
    clearInterval(timer);
    await client.endAsync(true);
  };
}
