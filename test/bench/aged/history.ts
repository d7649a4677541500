/*
 * Generates the readings of a small business: meters that report every 10 s and sensors that report each minute, with three metrics each.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import mqtt from 'mqtt';
import { meshTopic } from '../../../core/protocol/index.ts';
import type { Endpoints } from '../../../core/site/local-mesh/index.ts';

export const DAY_S = 86_400;
export const BUSINESS = { meters: 10, sensors: 30, stepS: 10 };
export const KWH_PER_DAY = 12;
const LINES_PER_WRITE = 10_000;

export type Devices = typeof BUSINESS;
export interface Database {
  url: string;
  db: string;
  authorization: string;
}

export const thisMinuteS = (): number => Math.floor(Date.now() / 60_000) * 60;
const energyAt = (timeS: number): string => (((timeS - 1e9) * KWH_PER_DAY) / DAY_S).toFixed(3);

/** Writes the same readings to each database, oldest first. */
export async function writeHistory(
  databases: Database[],
  devices: Devices,
  fromS: number,
  toS: number,
  shiftS = 0,
): Promise<void> {
  let seed = 1;
  const noise = (): number => {
    seed = (seed * 48_271) % 2_147_483_647;
    return seed / 2_147_483_647 - 0.5;
  };
  const near = (value: number, spread: number): number => Math.round(10 * (value + spread * noise())) / 10;
  const lines: string[] = [];
  let writing: Promise<unknown> | undefined;
  for (let timeS = fromS; timeS < toS; timeS += devices.stepS) {
    const [wave, energy] = [Math.sin((2 * Math.PI * timeS) / DAY_S), energyAt(timeS)];
    const add = (device: string, fields: string) =>
      lines.push(`reading,device=${device},site=home ${fields} ${timeS + shiftS}`);
    for (let at = 0; at < devices.meters; at++)
      add(`meter${at}`, `energy=${energy},power=${Math.round(near(500, 80))},voltage=${near(230, 4)}`);
    for (let at = 0; timeS % 60 === 0 && at < devices.sensors; at++)
      add(`sensor${at}`, `temperature=${near(at + 4 * wave, 1)},humidity=${near(60 - 9 * wave, 1)},battery=90`);
    if (lines.length < LINES_PER_WRITE && timeS + devices.stepS < toS) continue;
    const body = Buffer.from(lines.splice(0).join('\n'));
    await writing;
    writing = Promise.all(databases.map((database) => post(database, body)));
  }
  await writing;
}

async function post({ url, db, authorization }: Database, body: Buffer<ArrayBuffer>): Promise<void> {
  for (let attempt = 0; ; attempt++) {
    const response = await fetch(`${url}/write?db=${db}&precision=s`, {
      method: 'POST',
      body,
      headers: { authorization },
    });
    const text = await response.text();
    if (response.ok) return;
    if (attempt === 60 || ![429, 500, 503].includes(response.status))
      throw new Error(`${url} refused a write: ${text}`);
    await sleep(1_000);
  }
}

/**
 * Publishes `seconds` seconds' worth of readings, in real time unless `pauseMs` is shorter. Resolves with the longest wait for a PUBACK, in
 * ms.
 */
export async function publish({ brokers, username, password }: Endpoints, seconds: number, pauseMs = 1_000) {
  const client = await mqtt.connectAsync(`mqtt://127.0.0.1:${brokers[0]?.port}`, { username, password });
  let worstMs = 0;
  const send = async (device: string, values: object): Promise<void> => {
    const startMs = performance.now();
    await client.publishAsync(meshTopic('home', device, 'state'), JSON.stringify(values), { qos: 1 });
    worstMs = Math.max(worstMs, performance.now() - startMs);
  };
  for (let second = 0; second < seconds; second++) {
    const [energy, sensor] = [Number(energyAt(Date.now() / 1_000)), (second / 2) % BUSINESS.sensors];
    await Promise.all([
      send(`meter${second % BUSINESS.meters}`, { energy, power: 480 + (second % 41), voltage: 230 }),
      second % 2 === 0 &&
        send(`sensor${sensor}`, { temperature: sensor + (second % 7) / 10, humidity: 60, battery: 90 }),
      sleep(pauseMs),
    ]);
  }
  await client.endAsync();
  return worstMs;
}
