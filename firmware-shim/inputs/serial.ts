import type { Duplex } from 'node:stream';
import { messageOf } from '../../core/base/errors/index.ts';
import { openSerial } from '../../core/base/serial/index.ts';
import { delay, repeat } from '../../core/base/time/index.ts';
import type { SerialConfig } from '../../core/device/setup/inputs-config.ts';
import { columnsOfHeader, excerptOf, type NormalReading, READING_LIMITS } from '../../core/protocol/index.ts';
import { LineSplitter, TOO_LONG } from '../socket/line-splitter.ts';
import { readingsOf } from '../socket/parse-input.ts';
import { type Input, WAITING } from './input.ts';

const RETRY_MS = 1_000;
/** A line that arrives this soon after the port opens may have begun before, so it is discarded. */
const PARTIAL_MS = 1_000;
/** What the ROM and boot loader of an ESP32 or ESP8266 print, some of which looks like pairs. */
const BOOT_MESSAGE = /^(?:ets |rst:0x|configsip:|clk_drv:|mode:[DQ]|SPIWP:|load:0x|[IWE] \(\d+\) )/;
const NOISE = /[^\P{Cc}\t]|\ufffd/u;
const [CARRIAGE_RETURN, NEWLINE] = [0x0d, 0x0a];

/** Reads lines until the signal aborts, and reopens the port whenever it is missing. */
export async function followSerial(input: Input, config: SerialConfig, signal: AbortSignal): Promise<void> {
  while (!signal.aborted) {
    try {
      await readLines(await openSerial(config.path, { ...config, baudRate: config.baud }), input, config, signal);
      if (!signal.aborted) await input.fail(`${config.path} was unplugged.`);
    } catch (error) {
      await input.fail(messageOf(error));
    }
    await delay(input.deps.clock, RETRY_MS, signal);
  }
}

async function readLines(port: Duplex, input: Input, config: SerialConfig, signal: AbortSignal): Promise<void> {
  const { clock } = input.deps;
  const splitter = new LineSplitter(READING_LIMITS.payloadBytesMax);
  const openedMs = clock.monotonicMs();
  let isPartial: boolean | undefined;
  let readMs = openedMs;
  let { columns } = config;
  let [bytes, refusal] = [0, ''];
  const silence = repeat(clock, Math.min(config.silenceMsMax / 4, 10_000), async () => {
    if (clock.monotonicMs() - readMs < config.silenceMsMax) return;
    const cause = refusal || (bytes > 0 ? 'No line has ended; check the baud rate.' : 'The port is silent.');
    await input.fail(`No reading for ${config.silenceMsMax / 1_000} s. ${cause}`);
  });
  const take = async (line: string | typeof TOO_LONG): Promise<unknown> => {
    const isDiscarded = isPartial;
    isPartial = false;
    const header = line === TOO_LONG ? undefined : columnsOfHeader(line, columns);
    columns = header ?? columns;
    if (
      isDiscarded ||
      header !== undefined ||
      line === '' ||
      (line !== TOO_LONG && (line[0] === '#' || BOOT_MESSAGE.test(line)))
    )
      return;
    try {
      const readings = parse(line, input, columns);
      [readMs, bytes, refusal] = [clock.monotonicMs(), 0, ''];
      // A board's own time is usually its uptime, or has no zone.
      return Promise.all(readings.map((reading) => input.take({ ...reading, tsMs: undefined })));
    } catch (error) {
      const isFirst = refusal === '';
      refusal ||= messageOf(error);
      input.skip(messageOf(error));
      // Between readings, other text is only logged.
      return isFirst && !input.isOk ? input.fail(refusal) : undefined;
    }
  };
  const close = (): void => void port.destroy();
  signal.addEventListener('abort', close);
  if (signal.aborted) close();
  void input.report({}, WAITING);
  try {
    for await (const chunk of port as AsyncIterable<Buffer>) {
      isPartial ??= clock.monotonicMs() - openedMs < PARTIAL_MS;
      bytes += chunk.length;
      // Some instruments end their lines with a carriage return alone.
      await Promise.all(splitter.push(chunk.map((byte) => (byte === CARRIAGE_RETURN ? NEWLINE : byte))).map(take));
    }
  } catch {
    // Unplugging ends the stream with an error. An unfinished line is discarded.
  } finally {
    signal.removeEventListener('abort', close);
    silence.cancel();
    close();
  }
}

function parse(
  line: string | typeof TOO_LONG,
  { name, deps }: Input,
  columns: SerialConfig['columns'],
): NormalReading[] {
  if (line === TOO_LONG) throw new Error(`A line exceeds ${READING_LIMITS.payloadBytesMax} bytes.`);
  if (NOISE.test(line)) throw new Error(`${excerptOf(line)} is not text; check the baud rate.`);
  return readingsOf(line, deps.latestMs(), { columns, name });
}
