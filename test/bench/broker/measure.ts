import { mkdtemp, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { delay, systemClock } from '../../../core/base/time/index.ts';
import { FaultProxy } from '../../support/fault-proxy.ts';
import type { Case, Contender } from './cases.ts';
import type { Sample } from './figures.ts';
import { generate } from './generator.ts';
import type { LoadResult, LoadSpec } from './load/spec.ts';
import { ACCOUNT, type Route } from './side.ts';

/** The size of a run. --quick reduces it. */
export interface Extent {
  warmUpMs: number;
  measureMs: number;
  /** Message count for the backlog and wire cases. */
  messages: number;
}

export interface Round {
  sample: Sample;
  /** CPU use in cores; see LoadResult. */
  busy: Pick<LoadResult, 'brokersBusy' | 'generatorBusy' | 'foreignBusy'>;
}

const BYTES_PER_MB = 1024 * 1024;
const US_PER_MS = 1_000;
const MS_PER_S = 1_000;
/** Time for the last delivery's acknowledgement to cross the link. */
const LAST_ACK_MS = 300;

/** Measures one contender once, with fresh brokers in a new folder under `parent`. */
export async function measure(
  the: Case,
  { open, protocolVersion }: Contender,
  extent: Extent,
  parent: string,
): Promise<Round> {
  const folder = await mkdtemp(join(parent, 'lattice-bench-broker-'));
  const proxies: FaultProxy[] = [];
  const route: Route = async (port) => {
    // A proxy costs CPU time, so use one only when needed.
    if (the.kind === 'steady') return port;
    const proxy = await FaultProxy.open(port);
    proxies.push(proxy);
    return proxy.port;
  };
  try {
    const brokers = await open(folder, route);
    try {
      const { publishPort, subscribePort, pids, ca } = brokers;
      const { warmUpMs, measureMs, messages } = extent;
      const shape: LoadSpec['shape'] =
        the.kind === 'steady' ? { kind: 'steady', warmUpMs, measureMs } : { kind: 'backlog', messages };
      const spec = {
        ...the.load,
        ...ACCOUNT,
        protocolVersion,
        ca,
        publishPort,
        subscribePort,
        pids,
        shape,
        seed: the.name,
      };
      return await run(the, spec, proxies[0]);
    } finally {
      await brokers.stop();
    }
  } finally {
    await Promise.all(proxies.map((proxy) => proxy.close()));
    await rm(folder, { recursive: true, force: true });
  }
}

async function run({ kind }: Case, spec: LoadSpec, proxy: FaultProxy | undefined): Promise<Round> {
  let bytesBefore = 0;
  const result = await generate(spec, {
    ready: () => {
      bytesBefore = proxy?.bytes ?? 0;
      if (kind === 'backlog') proxy?.cut();
    },
    published: () => {
      if (kind === 'backlog') proxy?.mend();
    },
  });
  if (kind !== 'wire') return { sample: sampleOf(result), busy: result };
  await delay(systemClock, LAST_ACK_MS);
  const wireBytes = ((proxy?.bytes ?? 0) - bytesBefore) / result.delivered;
  return { sample: { wireBytes, lost: result.lost }, busy: result };
}

function sampleOf(result: LoadResult): Sample {
  const { measured, measuredMs, firstMs, latencyMs, residentBytesMax } = result;
  if (measured === 0) throw new Error(`Nothing was delivered in ${Math.round(measuredMs)} ms.`);
  return {
    perSecond: (measured * MS_PER_S) / measuredMs,
    cpuUs: (result.cpuMs * US_PER_MS) / measured,
    p50Ms: latencyMs.p50,
    p99Ms: latencyMs.p99,
    residentMb: residentBytesMax / BYTES_PER_MB,
    drainS: measuredMs / MS_PER_S,
    drainPerSecond: (measured * MS_PER_S) / Math.max(1, measuredMs - firstMs),
    lost: result.lost,
  };
}
