import { io } from '../../../core/base/command/io.ts';
import { count, printResult } from '../../../core/base/command/output.ts';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { seededRandom } from '../../../core/base/random/index.ts';
import { systemClock as clock, HOUR_MS } from '../../../core/base/time/index.ts';
import { HubClient } from '../../../core/hub/client.ts';
import { type Credential, credentialOf, parseToken } from '../../../core/hub/token.ts';
import { HUB } from '../../../core/operations/hub.ts';
import { SITES } from '../../../core/operations/sites.ts';
import { NOTHING_SENT } from '../../../device-sim/run/problems.ts';
import { runSites } from '../../../device-sim/sites/index.ts';
import { callSite } from '../../clients/gateway-api.ts';
import type { Reserve } from './reservations.ts';

const CALLS_AT_ONCE = 8;
const LIMITS = { devicesMax: 500, intervalMsMin: 1_000, intervalMsMax: HOUR_MS };

interface Options {
  data: string;
  json: boolean;
  sites: number;
  devices?: number;
  intervalMs?: number;
  durationS?: number;
  seed?: string;
}

/** Invites simulated sites to the hub, runs them, and revokes them. */
export async function simulateSites(options: Options, reserve: Reserve, scenario?: string): Promise<number> {
  const { devices = 25, intervalMs = 60_000, durationS = Number.POSITIVE_INFINITY } = options;
  if (scenario || devices > LIMITS.devicesMax || intervalMs < LIMITS.intervalMsMin || intervalMs > LIMITS.intervalMsMax)
    throw new LatticeError(
      'USAGE',
      `--sites takes no scenario, up to ${LIMITS.devicesMax} devices, and an interval from a second to an hour.`,
    );
  const { sites } = await callSite(options, SITES.list, { query: {} });
  const inUse = new Set(sites.flatMap(({ name, health }) => (health === 'revoked' ? [] : name)));
  let prefix = 'sim-site';
  for (let n = 2; !(await reserve(prefix)); n++) prefix = `sim-site${n}`;
  const names = Array.from({ length: options.sites + inUse.size }, (_, at) => `${prefix}-${at + 1}`)
    .filter((name) => !inUse.has(name))
    .slice(0, options.sites);
  const stopping = new AbortController();
  for (const signal of ['SIGINT', 'SIGTERM'] as const) io().on(signal, () => stopping.abort());
  const credentials = new Map<string, Credential>();
  try {
    await forEach('Connecting', names, async (name) => {
      if (stopping.signal.aborted) return;
      const { token } = await callSite(options, HUB.invite, { body: { name, replace: true } });
      const credential = credentialOf(parseToken(token));
      credentials.set(name, credential);
      const client = new HubClient(credential, { node: 'sim', clock });
      await client.enrol().finally(() => client.close());
    });
    io().stderr.write(`Sending ${devices} readings from each site every ${intervalMs / 1_000} s. Ctrl-C stops.\n`);
    const summary = await runSites(
      names.flatMap((name) => credentials.get(name) ?? []),
      { devices, intervalMs, durationMs: durationS * 1_000 },
      { clock, random: seededRandom(options.seed ?? String(clock.wallMs())), signal: stopping.signal },
    );
    const { readings, stored, rejected, unconfirmed, latencyMs, failedRequests, lastError } = summary;
    const lines = [
      `${count(readings)} readings: ${count(stored)} stored, ${count(rejected)} rejected, ${count(unconfirmed)} unconfirmed.`,
      `Latency to the hub's response: median ${latencyMs.p50} ms, p99 ${latencyMs.p99} ms.`,
      ...(lastError ? [`${count(failedRequests)} requests failed. The last: ${lastError}`] : []),
    ];
    printResult(options.json, summary, lines.join('\n'));
    if (readings === 0) io().stderr.write(NOTHING_SENT);
    return readings > 0 && stored === readings ? 0 : 1;
  } finally {
    await forEach('Revoking', [...credentials.keys()], (name) => callSite(options, HUB.revoke, { params: { name } }));
  }
}

async function forEach(action: string, names: string[], call: (name: string) => Promise<unknown>): Promise<void> {
  io().stderr.write(`${action} ${count(names.length)} simulated sites …\n`);
  for (let at = 0; at < names.length; at += CALLS_AT_ONCE)
    await Promise.all(names.slice(at, at + CALLS_AT_ONCE).map(call));
}
