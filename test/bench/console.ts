import { tmpdir } from 'node:os';
import mqtt from 'mqtt';
import type { Page } from 'playwright-core';
import { basicAuthHeader } from '../../core/auth/index.ts';
import { meshTopic } from '../../core/protocol/index.ts';
import type { DeviceList } from '../../dashboards/console/model/types.ts';
import { launchBrowser } from '../dashboards/support/browser.ts';
import { fleetOf, type TestDevice } from '../dashboards/support/fleet.ts';
import { eventually } from '../support/eventually.ts';
import { TestMesh } from '../support/mesh.ts';
import { median } from './figures.ts';
import { FLAG, readOptions, runIn, TEXT, wholeNumber } from './program.ts';
import { figureOf, tellFigures } from './tell.ts';

const GOAL_MS = 1_000;
const READING_INTERVAL_MS = 10_000;
const TICK_MS = 100;
const SETUP_TIMEOUT_MS = 180_000;

const HELP = `npm run bench:console [-- OPTIONS]

Starts a mesh with one broker and one gateway, in which every device reports each 10 s, and opens the Devices page in Chromium with
an empty cache. Measures the time until its rows are painted with values, then the time of a search and of a sort (median of 7).
Exit code 1 when a goal is missed, 2 when it cannot run.

  --devices N   default: 10000
  --quick       500 devices and 3 runs
  --json        ends in one line of figures
  --help        this text

Example:
  $ npm run bench:console -- --devices 20000`;

const options = readOptions(HELP, { quick: FLAG, devices: TEXT });
const fleet = fleetOf(wholeNumber('devices', options.devices, options.quick ? 500 : 10_000));

await runIn(tmpdir(), 'bench-console', async (folder) => {
  await using cleanup = new AsyncDisposableStack();
  const mesh = cleanup.adopt(await TestMesh.prepare(folder), (started) => started.destroy());
  await mesh.up('--no-demo', '--brokers', '1', '--gateways', '1');
  cleanup.defer(await startFleet(mesh));
  const { context } = cleanup.adopt(await launchBrowser(), (browser) => browser.close());
  const page = await context.newPage();
  await page.goto(mesh.endpoints.console);
  const devtools = await context.newCDPSession(page);

  const runs: Awaited<ReturnType<typeof measure>>[] = [];
  for (let run = 0; run < (options.quick ? 3 : 7); run++) {
    await page.goto('about:blank');
    await devtools.send('Network.clearBrowserCache');
    runs.push(await measure(page, new URL('/devices', mesh.endpoints.console).href));
  }
  const figure = (name: string, key: keyof (typeof runs)[number]) => {
    const ms = Math.round(median(runs.map((run) => run[key])));
    return figureOf(name, ms, 'ms', `at most ${GOAL_MS}`, ms <= GOAL_MS);
  };
  const figures = [figure('device list usable', 'loadMs'), figure('search', 'searchMs'), figure('sort', 'sortMs')];
  tellFigures('console', [figureOf('devices', fleet.length, ''), ...figures], options.json);
});

async function measure(page: Page, url: string): Promise<{ loadMs: number; searchMs: number; sortMs: number }> {
  const firstRow = page.locator('tbody tr').first();
  const timed = async (action: () => Promise<unknown>, isDone: (firstRowText: string) => boolean): Promise<number> => {
    const startMs = performance.now();
    await action();
    await eventually(
      async () => {
        const text = await page.evaluate(async () => {
          await new Promise(requestAnimationFrame);
          return document.querySelector('tbody tr')?.textContent ?? '';
        });
        if (!isDone(text)) throw new Error(`The first row is "${text}".`);
      },
      30_000,
      5,
    );
    return performance.now() - startMs;
  };
  const loadMs = await timed(
    () => page.goto(url, { waitUntil: 'commit' }),
    (text) => text.includes('°C'),
  );
  const before = (await firstRow.getAttribute('data-key'))!;
  const sortMs = await timed(
    () => page.getByRole('button', { name: 'Device', exact: true }).click(),
    (text) => text.includes('°C') && !text.includes(before),
  );
  const { id } = fleet[fleet.length >> 1]!;
  const searchMs = await timed(
    () => page.getByRole('searchbox').fill(id),
    (text) => text.includes(id),
  );
  return { loadMs, searchMs, sortMs };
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
