import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { DAY_MS, HOUR_MS, MINUTE_MS } from '../../core/base/time/units.ts';
import type { TestSite } from '../support/in-process/index.ts';
import type { TestMesh } from '../support/mesh.ts';
import { WebhookReceiver } from '../support/webhook.ts';
import { archiveData, fixturePath } from './releases.ts';
import { connectTo } from './scenario.ts';
import { KEY, rows } from './serve-scenario.ts';

/*
 * A site with a past: sealed months, tariffs, meter roles, learned intervals, an open "no data" alert, and snapshots. It runs on the
 * release's own test clock, since learning takes days. Recorded fixtures depend on these values: add, but do not change.
 */

/** Fixed, because the fixture's rules store it. It is below the range of `freePort`. */
export const WEBHOOK_PORT = 11_829;
export const INTERVAL_MS = 10 * MINUTE_MS;
const START_MS = Date.UTC(2054, 3, 1, 12);
/** The time of the last readings, at noon. */
export const END_MS = START_MS + 4 * DAY_MS;
const METERS_START_MS = Date.UTC(2054, 0, 1);
/** January and February, every 10 minutes. The store does not give a month with few readings its own file. */
const METER_READINGS = 59 * 144 + 1;

const isDay = (atMs: number): boolean => atMs % DAY_MS >= 6 * HOUR_MS && atMs % DAY_MS <= 20 * HOUR_MS;
/** Outages that double in length, in intervals before the end. Release 0.5.0 learns each as a normal gap. */
const OUTAGES = [2, 4, 8, 16, 32].map((length, index) => ({ from: 160 - 25 * index, length }));

/** Whether each sensor's reading at a time arrives. */
export const SENSORS: Record<string, (atMs: number) => boolean> = {
  steady: () => true,
  lossy: (atMs) => {
    const left = (END_MS - atMs) / INTERVAL_MS;
    return !OUTAGES.some(({ from, length }) => left < from && left > from - length);
  },
  'cold-room': isDay,
  inverter: isDay,
  dead: (atMs) => atMs < END_MS - 3 * HOUR_MS,
};

const MONTHS = '--from 2054-01-01 --to 2054-03-01';
const SETTINGS = [
  'metric set main export --unit kWh --kind total',
  'meter set main:energy grid',
  'meter set main:export export',
  'price set electricity 0.30 --currency EUR --from 2054-01-01 --rate sat,sun=0.20 --rate 22:00-06:00=0.10 --standing 12.40/month --credit 0.08',
  'price set electricity 0.17 --currency EUR --from 2054-02-01 --spot market:price,1h,MWh,x1.19 --credit 0.05',
];
const READ_COMMANDS = [
  'meter list',
  'price list',
  `data consumption --device main --cost --every 1mo ${MONTHS}`,
  `data export --device market --every 1d ${MONTHS}`,
];
export const TOTALS = 'SELECT count(*), sum(*) FROM reading';

export interface AgedSite {
  /** JSON output, by command line. */
  outputs: Record<string, unknown[]>;
  /** The rows of TOTALS. */
  totals: unknown[][];
}

/** Sends the readings of the sensors at each interval from `fromMs` to `toMs`, unless `arrives` drops them. */
export async function runSensors(
  { node, clock }: Pick<TestSite, 'node' | 'clock'>,
  [fromMs, toMs]: [number, number],
  arrives: (device: string, atMs: number) => boolean,
): Promise<void> {
  const { username, password } = node.endpoints;
  const { client } = await connectTo(node, { username, password, keepalive: 0 });
  for (let atMs = fromMs; atMs <= toMs; atMs += INTERVAL_MS) {
    await clock.advance(atMs - clock.wallMs(), { stepMs: INTERVAL_MS / 2 });
    const wave = (atMs / INTERVAL_MS) % 3;
    for (const device of Object.keys(SENSORS).filter((each) => arrives(each, atMs))) {
      const values =
        device === 'inverter' ? { power: 900 + wave, voltage: 230 } : { temperature: 3 + wave, humidity: 60 + wave };
      client.publish(`mesh/v1/home/${device}/state`, JSON.stringify(values), { qos: 1 });
    }
    await clock.advance(1_500, { stepMs: 500 });
  }
  await client.endAsync(true);
}

export async function outputOf(node: TestMesh, line: string): Promise<unknown[]> {
  return (await node.cli(line, '--json')).split(/\n(?=[{[])/).map((text) => JSON.parse(text));
}

function meterLines(): string {
  return Array.from({ length: METER_READINGS }, (_, index) => {
    const time = `${METERS_START_MS + index * INTERVAL_MS}000000`;
    const price = index % 6 === 0 ? `reading,device=market,site=home price=${index % 144} ${time}\n` : '';
    return `reading,device=main,site=home energy=${index / 4},export=${index / 8} ${time}\n${price}`;
  }).join('');
}

/** Runs the checkout's node in this process, and archives its folder and two snapshots of it. */
export async function recordAged(checkout: string, release: string): Promise<void> {
  // Makes the release's test support run commands in this process, on the node's clock.
  process.env['VITEST'] = 'true';
  const released: { TestSite: typeof TestSite } = await import(join(checkout, 'test/support/in-process/index.ts'));
  const site = await released.TestSite.start({ at: START_MS - INTERVAL_MS });
  const { node, clock } = site;
  const [phone, scratch] = [await WebhookReceiver.start(WEBHOOK_PORT), mkdtempSync(join(tmpdir(), 'lattice-aged-'))];
  try {
    await node.cli('site set --time-zone UTC --retention 365d --yes');
    writeFileSync(join(scratch, 'meters.lp'), meterLines());
    await node.cli('store import', join(scratch, 'meters.lp'));
    await node.cli('pub mesh/v1/home/main/state {"energy":2124,"export":1062}');
    await node.cli('pub mesh/v1/home/market/state {"price":0}');
    await clock.advance(10_000);
    for (const line of SETTINGS) await node.cli(line);
    await node.cli(`alert add warm --when temperature>8 --webhook ${phone.url}`);
    await node.cli(`alert add overload --when power>5000 --webhook ${phone.url}`);
    const arrives = (device: string, atMs: number): boolean => SENSORS[device]!(atMs);
    await runSensors(site, [START_MS, END_MS - 4 * HOUR_MS], arrives);
    // Continues from a snapshot, since four days of logs would add a megabyte to the archive.
    await node.cli('backup --snapshot', join(scratch, 'early'));
    await node.interrupt();
    rmSync(node.dataDir, { recursive: true });
    await node.cli('restore', join(scratch, 'early'));
    await node.up();
    await runSensors(site, [END_MS - 4 * HOUR_MS + INTERVAL_MS, END_MS], arrives);
    await clock.advance(MINUTE_MS);
    assert.partialDeepStrictEqual(
      phone.notifications.findLast(({ rule }) => rule === 'warm'),
      { device: 'dead', state: 'firing' },
    );

    const recorded: AgedSite = { outputs: {}, totals: await rows(node, TOTALS) };
    for (const line of READ_COMMANDS) recorded.outputs[line] = await outputOf(node, line);
    writeFileSync(join(scratch, 'key'), KEY, { mode: 0o600 });
    for (const [file, ...options] of [
      ['snapshot.tar.gz'],
      ['snapshot-encrypted.tar.gz', '--encryption-key-file', join(scratch, 'key')],
    ] as const) {
      await node.cli('backup --snapshot', join(scratch, file), ...options);
      archiveData(join(scratch, file), fixturePath(release, file));
    }
    await node.interrupt();
    writeFileSync(join(node.dataDir, 'recorded.json'), JSON.stringify(recorded, null, 2));
    archiveData(node.dataDir, fixturePath(release, 'aged.tar.gz'));
  } finally {
    await Promise.all([site.destroy(), phone.stop()]);
    rmSync(scratch, { recursive: true });
  }
}
