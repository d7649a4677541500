import { tmpdir } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import mqtt from 'mqtt';
import type { BrowserContext } from 'playwright-core';
import { eventually } from '../../cli/clients/eventually.ts';
import { callGateways } from '../../core/clients/gateway-client/index.ts';
import { TOTALS } from '../../core/operations/totals.ts';
import { meshTopic } from '../../core/protocol/index.ts';
import { KEPT_MS_MAX } from '../../gateway/features/devices/totals.ts';
import { launchBrowser } from '../dashboards/support/browser.ts';
import { consoleUrlOf, loginLinkOf } from '../dashboards/support/session.ts';
import { TestMesh } from '../support/mesh.ts';
import { median } from './figures.ts';
import { FLAG, readOptions, runIn } from './program.ts';
import { figureOf, tellFigures } from './tell.ts';

const SHOP_DEVICES = 10;
const READING_INTERVAL_MS = 60_000;
const TICK_MS = 100;
const WATCHED_MS = 13_000;
const SETUP_TIMEOUT_MS = 900_000;

const HELP = `npm run bench -- console-fleet [OPTIONS]

Grows one \`lattice serve\` from 500 devices with 30 open alerts to 50,000 and 100,000 with 3,000. Each location has 10 devices, and each
device reports once a minute. Counts the bytes of data that Home and Alerts fetch in Chromium in 13 s, without the script and styles. Times
Home until it shows the locations and the number of alerts, with an empty cache and expired totals (median of 5).
Exit code 1 when a goal is missed, 2 when it cannot run.

  --quick   5,000 and 10,000 devices with 300 alerts, and 3 runs
  --json    ends in one line of figures
  --help    this text`;

const options = readOptions(HELP, { quick: FLAG });
const share = options.quick ? 0.1 : 1;
const SMALL = { devices: 500, alerts: 30 };
const LARGE = { devices: 50_000 * share, alerts: 3_000 * share };
const LARGEST = { ...LARGE, devices: 100_000 * share };

await runIn(tmpdir(), 'bench-console-fleet', async (folder) => {
  await using cleanup = new AsyncDisposableStack();
  const mesh = cleanup.adopt(await TestMesh.prepare(folder), (started) => started.destroy());
  mesh.command = 'serve';
  await mesh.up();
  await mesh.cli('alert add warm --for 0 --when', 'temperature > -15');
  const growTo = await startFleet(mesh, cleanup);
  const { context } = cleanup.adopt(await launchBrowser(), (browser) => browser.close());
  await context.request.get(loginLinkOf(mesh));
  const url = consoleUrlOf(mesh);
  const bytes = async () => ({ Home: await bytesOf(context, url), Alerts: await bytesOf(context, `${url}/alerts`) });

  await growTo(SMALL);
  const [smallMs, smallBytes] = [await homeMs(context, url, SMALL), await bytes()];
  await growTo(LARGE);
  const largeBytes = await bytes();
  await growTo(LARGEST);
  const largestMs = await homeMs(context, url, LARGEST);

  const compared = (name: string, unit: string, small: number, large: number, devices: number, factor: number) => [
    figureOf(`${name}, ${SMALL.devices} devices`, small, unit),
    figureOf(`${name}, ${devices} devices`, large, unit, `at most ${factor * small}`, large <= factor * small),
  ];
  const figures = [
    ...(['Home', 'Alerts'] as const).flatMap((page) =>
      compared(`${page} transfers`, 'bytes', smallBytes[page], largeBytes[page], LARGE.devices, 2),
    ),
    ...compared('Home complete', 'ms', smallMs, largestMs, LARGEST.devices, 3),
  ];
  tellFigures('console-fleet', figures, options.json);
});

async function bytesOf(context: BrowserContext, url: string): Promise<number> {
  await using page = await context.newPage();
  const devtools = await context.newCDPSession(page);
  const counted = new Set<string>();
  let bytes = 0;
  devtools.on('Network.requestWillBeSent', ({ requestId, request }) => {
    if (request.url.includes('/api/')) counted.add(requestId);
  });
  devtools.on('Network.dataReceived', ({ requestId, dataLength }) => {
    if (counted.has(requestId)) bytes += dataLength;
  });
  await devtools.send('Network.enable');
  await page.goto(url);
  await page.locator('#locations li, table[aria-label="Active alerts"] td').first().waitFor({ timeout: 60_000 });
  await sleep(WATCHED_MS);
  return bytes;
}

async function homeMs(context: BrowserContext, url: string, size: typeof SMALL): Promise<number> {
  const expected = [
    `of ${size.devices.toLocaleString('en')} devices`,
    `${size.alerts.toLocaleString('en')} alerts firing`,
  ];
  const runs: number[] = [];
  while (runs.length < (options.quick ? 3 : 5)) {
    await using page = await context.newPage();
    await (await context.newCDPSession(page)).send('Network.clearBrowserCache');
    await sleep(KEPT_MS_MAX);
    await page.goto(url, { waitUntil: 'commit' });
    const done = await page.waitForFunction(
      (texts) => {
        const shown = `${document.querySelector('#locations')?.textContent} ${document.querySelector('#state')?.getAttribute('title')}`;
        return texts.every((text) => shown.includes(text)) && performance.now();
      },
      expected,
      { timeout: 120_000 },
    );
    runs.push(Number(await done.jsonValue()));
  }
  return Math.round(median(runs));
}

/** Returns a function that adds devices and alerts, and resolves once the gateway counts them. */
async function startFleet(
  mesh: TestMesh,
  cleanup: AsyncDisposableStack,
): Promise<(size: typeof SMALL) => Promise<void>> {
  const { username, password, site } = mesh.endpoints;
  const { host, port } = mesh.broker(0);
  const client = cleanup.adopt(await mqtt.connectAsync({ host, port, username, password }), (own) =>
    own.endAsync(true),
  );
  const warm = new Set<number>();
  const topic = (at: number, kind: 'state' | 'meta'): string => meshTopic(site, `fr-${at}`, kind);
  const reading = (at: number): string => JSON.stringify({ temperature: warm.has(at) ? -5 : -20, battery: 80 });
  let [count, due, next] = [0, 0, 0];
  const timer = setInterval(() => {
    for (due += (count * TICK_MS) / READING_INTERVAL_MS; due >= 1; due--, next = (next + 1) % count)
      client.publish(topic(next, 'state'), reading(next));
  }, TICK_MS);
  cleanup.defer(() => clearInterval(timer));
  return async ({ devices, alerts }) => {
    const stride = Math.floor((devices - count) / Math.max(1, alerts - warm.size));
    for (let at = count; warm.size < alerts; at += stride) warm.add(at);
    while (count < devices) {
      const sent = Array.from({ length: SMALL.devices }, (_, index) => count + index).flatMap((at) => {
        const meta = JSON.stringify({ name: `Freezer ${at}`, area: `Store ${Math.floor(at / SHOP_DEVICES)}` });
        return [
          client.publishAsync(topic(at, 'meta'), meta, { qos: 1, retain: true }),
          client.publishAsync(topic(at, 'state'), reading(at), { qos: 1 }),
        ];
      });
      await Promise.all(sent);
      count += SMALL.devices;
    }
    const check = async (): Promise<void> => {
      const { online, alarm } = await callGateways(mesh.endpoints, TOTALS.get, { query: { limit: 0 } });
      if (online !== devices || alarm !== alerts) throw new Error(`${online} devices are online, ${alarm} in alarm.`);
    };
    await eventually(check, SETUP_TIMEOUT_MS, 2_000);
  };
}
