import { existsSync } from 'node:fs';
import { basename, dirname, join, relative } from 'node:path';
import { io } from '../../../core/base/command/io.ts';
import { loadConfig } from '../../../core/base/config/index.ts';
import type { LatticeError } from '../../../core/base/errors/index.ts';
import { systemRandom } from '../../../core/base/random/index.ts';
import { type Clock, delay } from '../../../core/base/time/index.ts';
import { openUplink } from '../../../core/device/uplink/index.ts';
import { configFile, type ProcessConfig } from '../../../core/site/local-mesh/index.ts';
import { type ShimConfig, shimConfigSchema } from '../../../firmware-shim/config.ts';
import { prepareUplink } from '../../../firmware-shim/prepare-uplink.ts';
import { POLL_MS, STALL_MS } from './drained.ts';

const ignore = (): void => {};

/**
 * Publishes the readings still buffered by the device agent (shim) that `lattice up` ran, without touching its sensors or outputs. Returns
 * the reason if they could not all be sent.
 */
export async function drainShim(dataDir: string, generated: ProcessConfig, clock: Clock): Promise<string | undefined> {
  const config = lastConfig(dataDir, generated);
  if (config === undefined) return undefined;
  let refusal: LatticeError | undefined;
  const refused = (error: LatticeError): void => {
    refusal = error;
  };
  const uplink = await openUplink(config, {
    ...(await prepareUplink(config)),
    clock,
    random: systemRandom(),
    log: { info: ignore, warn: ignore, error: (_, message) => io().stderr.write(`${message}\n`) },
    order: () => 'oldest-first',
    events: { up: ignore, down: ignore, heard: ignore, refused },
  });
  try {
    uplink.start();
    for (let least = uplink.buffered, sinceMs = clock.monotonicMs(); least > 0; await delay(clock, POLL_MS)) {
      if (uplink.buffered < least) [least, sinceMs] = [uplink.buffered, clock.monotonicMs()];
      else if (refusal?.code === 'AUTH_FAILED' || clock.monotonicMs() - sinceMs > STALL_MS)
        return `${config.device} cannot send its ${least} buffered readings${refusal ? ` (${refusal.code})` : ''}. Run the demo with its former \`shim\` settings until they are sent, or discard them by deleting ${config.dataDir}`;
    }
    return undefined;
  } finally {
    await uplink.stop(POLL_MS);
  }
}

/**
 * Loads the config that the shim last ran with, and updates its ports, paths and derived password. A newly generated config could have the
 * wrong device name and buffer size, since `serve` allows no `shim` section in the settings. Undefined if there is no buffer.
 */
function lastConfig(dataDir: string, { name, config }: ProcessConfig): ShimConfig | undefined {
  if (!existsSync(configFile(dataDir, name))) return undefined;
  const last = loadConfig(configFile(dataDir, name), shimConfigSchema);
  const now = shimConfigSchema.parse(config);
  // If the data folder was moved or copied, the paths in `last` still point into the original. By default, the socket and the shim's data
  // are in `<data folder>/<name>`, so a path of that form reveals the original folder. Rebase `last.dataDir` if it was inside that folder.
  const usual = [dirname(last.socketPath ?? ''), last.dataDir].find((each) => basename(each) === name);
  const inner = usual === undefined ? '..' : relative(dirname(usual), last.dataDir);
  const folder = inner.startsWith('..') ? last.dataDir : join(dataDir, inner);
  if (!existsSync(join(folder, 'readings'))) return undefined;
  const { password } = last.username === now.username ? now : last;
  const time = last.time.mode === 'system' ? last.time : now.time;
  return { ...last, brokers: now.brokers.slice(0, 1), caFile: now.caFile, dataDir: folder, password, time };
}
