import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { codeOf, errnoOf, LatticeError, messageOf } from '../../../base/errors/index.ts';
import { writeFileAtomic } from '../../../base/files/index.ts';
import type { Random } from '../../../base/random/index.ts';
import type { Clock, Timer } from '../../../base/time/index.ts';
import type { DurableLog } from '../../../base/wal/index.ts';
import { READING_LIMITS, type TopicKind } from '../../../protocol/index.ts';
import { type FollowedClock, logNote, MqttTime, UdpTime } from '../../clock-sync/mesh-clock/index.ts';
import { decodeTimeAnswer, encodeTimeQuestion, type FollowerNote } from '../../clock-sync/mesh-time/index.ts';
import type { UplinkConfig, UplinkLog } from '../config.ts';
import { lastRecordOf } from './record.ts';
import { type LastRecord, type OsBoot, osBootsSchema, withCurrentBoot } from './time-lines.ts';
import { Timestamps } from './timestamps.ts';

export interface ShimTime {
  readonly timestamps: Timestamps;
  readonly hears: readonly TopicKind[];
  /**
   * Call on connecting to a broker. Starts time sync. Readings are held back until the clock is synchronized, or until the device has been
   * connected for `time.waitMsMax` in total.
   */
  linkUp(): void;
  linkDown(): void;
  /** Handles a message on one of the time sync topics in `hears`. */
  heard(payload: Uint8Array): void;
  stop(): Promise<void>;
}

export interface ShimTimeDeps {
  osBootId: string | undefined;
  readings: Pick<DurableLog, 'read' | 'durablePosition'>;
  clock: Clock;
  random: Random;
  log: UplinkLog;
  account: { username?: string | undefined; password?: string | undefined };
  /** Publishes to the device's `time` topic. */
  publish: (payload: string) => void;
}

interface TimeTransport {
  clock: FollowedClock;
  stop(): void;
  heard(payload: Uint8Array): void;
}

const BOOT_ID_LENGTH = 12;
const LOOK_BACK = 64;
const LOOK_BACK_BYTES = LOOK_BACK * READING_LIMITS.payloadBytesMax;

/** Loads the saved clock state and sets up time sync. Rejects with DISK_FAILED. */
export async function openShimTime(
  config: Pick<UplinkConfig, 'time' | 'dataDir' | 'device'>,
  deps: ShimTimeDeps,
): Promise<ShimTime> {
  const { clock, log } = deps;
  const path = join(config.dataDir, 'time-lines');
  const osBoot = osBootIdOf(deps.osBootId, deps.random);
  const last = await lastRecord(deps.readings);
  const osBoots = withCurrentBoot(await readOsBoots(path), osBoot, last);
  // A write error is only logged, so that a full disk does not block startup; the next clock sync rewrites the file.
  await writeOsBoots(path, osBoots).catch((error: unknown) =>
    log.error({ code: codeOf(error), err: messageOf(error) }, 'could not save the clock state'),
  );
  let isStopped = false;
  let writing: Promise<void> = Promise.resolve();
  let timeout: Timer | undefined;
  let [upMs, waitMs] = [0, config.time.waitMsMax];

  const onNote = (note: FollowerNote): void => {
    logNote(log, note);
    if (note.kind === 'synchronised') writing = learn();
  };
  const transport = transportOf(config, deps, onNote);
  const lastStampMs = last?.kind === 'stamped' ? last.stampMs : undefined;
  const timestamps = new Timestamps({ clock, mesh: transport?.clock, osBoot, osBoots, lastStampMs });

  const learn = async (): Promise<void> => {
    if (transport === undefined) return;
    const known = timestamps.withFirstLine(transport.clock);
    try {
      await writeOsBoots(path, known);
    } catch (error) {
      // Continue anyway: at worst, a republished reading gets a slightly different timestamp.
      log.error({ code: codeOf(error), err: messageOf(error) }, 'could not save the clock sync result');
    }
    timestamps.adopt(known);
  };

  return {
    timestamps,
    hears: config.time.mode === 'system' ? [] : ['now'],
    linkUp() {
      if (transport === undefined || isStopped) return;
      upMs = clock.monotonicMs();
      timeout ??= clock.setTimer(Math.max(0, waitMs), () => timestamps.stopWaiting());
      transport.clock.start();
    },
    linkDown() {
      if (timeout !== undefined) waitMs -= clock.monotonicMs() - upMs;
      timeout?.cancel();
      timeout = undefined;
    },
    heard: (payload) => transport?.heard(payload),
    async stop() {
      isStopped = true;
      timeout?.cancel();
      transport?.stop();
      await writing;
    },
  };
}

function transportOf(
  { time, device }: Pick<UplinkConfig, 'time' | 'device'>,
  { clock, random, account, publish }: ShimTimeDeps,
  onNote: (note: FollowerNote) => void,
): TimeTransport | undefined {
  switch (time.mode) {
    case 'system':
      return undefined;
    case 'mqtt': {
      const transport = new MqttTime({
        clock,
        random,
        onNote,
        servers: [device],
        publish: (_device, payload) => publish(payload),
      });
      return {
        clock: transport.clock,
        stop: () => transport.clock.stop(),
        heard: (payload) => transport.heard(payload),
      };
    }
    case 'udp': {
      const transport = new UdpTime({
        clock,
        random,
        onNote,
        servers: time.servers,
        device: account.username ?? device,
        password: () => account.password ?? '',
        // A gateway can verify a datagram only if its password is derived from the site key.
        fallback: (question) => publish(encodeTimeQuestion(question)),
      });
      const heard = (payload: Uint8Array): void => {
        const answer = decodeTimeAnswer(payload);
        if (answer) transport.clock.answered(answer, clock.monotonicMs());
      };
      return { clock: transport.clock, stop: () => transport.stop(), heard };
    }
  }
}

/** The kernel's boot id, shortened. Without one, each run counts as a boot. */
function osBootIdOf(osBootId: string | undefined, random: Random): string {
  const id = osBootId?.toLowerCase().replaceAll('-', '').slice(0, BOOT_ID_LENGTH);
  if (id !== undefined && /^[0-9a-f]{12}$/.test(id)) return id;
  return random
    .below(2 ** 32)
    .toString(16)
    .padStart(8, '0');
}

/** The newest record with clock information, skipping those timestamped by local programs. */
async function lastRecord(readings: ShimTimeDeps['readings']): Promise<LastRecord | undefined> {
  const records = await readings.read(Math.max(0, readings.durablePosition - LOOK_BACK), LOOK_BACK_BYTES);
  return records
    .map(({ payload }) => lastRecordOf(Buffer.from(payload).toString('utf8')))
    .findLast((last) => last !== undefined);
}

/** Reads the machine's boot history; empty if the file is missing or damaged. Rejects with DISK_FAILED. */
async function readOsBoots(path: string): Promise<OsBoot[]> {
  try {
    return osBootsSchema.safeParse(JSON.parse(await readFile(path, 'utf8'))).data ?? [];
  } catch (error) {
    if (errnoOf(error) === 'ENOENT' || error instanceof SyntaxError) return [];
    throw new LatticeError('DISK_FAILED', `${path}: ${messageOf(error)}.`, { cause: error });
  }
}

/** Rejects with DISK_FAILED. */
async function writeOsBoots(path: string, osBoots: readonly OsBoot[]): Promise<void> {
  try {
    await writeFileAtomic(path, `${JSON.stringify(osBoots)}\n`);
  } catch (error) {
    throw new LatticeError('DISK_FAILED', `${path}: ${messageOf(error)}.`, { cause: error });
  }
}
