import { isNestedDeeper, messageOf } from '../../../core/base/errors/index.ts';
import { csvHistory, type HistoryOptions } from '../../../core/imports/csv-history.ts';
import { headOf, NS_PER_UNIT, type TableRow, type TextFile } from '../../../core/inputs/data-files/index.ts';
import {
  type DecodeOptions,
  decodeMessage,
  deviceId,
  isStreamTopic,
  isTimeZone,
  type MetricValue,
  parseTimestamp,
  streamSources,
  timeOf,
} from '../../../core/protocol/index.ts';
import { siteDecoding } from '../data-folder/decoding.ts';

/** Limits memory use, since a CSV file's readings are sorted in memory. */
const CSV_READINGS_MAX = 2_000_000;
const SAMPLE_LINES = 20;
/** Matches a `TOPIC PAYLOAD` line, as printed by `lattice sub` and `mosquitto_sub -v`. */
const TOPIC_AND_PAYLOAD = /^([a-z$][\w$.-]*\/(?:[^{,;\t]+(?= \{)|[^\s,;]+)) (.*)$/i;

export interface RecordedReading {
  line: number;
  site: string;
  device: string;
  tsMs: number | undefined;
  metrics: Record<string, MetricValue>;
}

/** The readings of recorded MQTT messages in their order, or those of a CSV file in order of time. */
export async function* recordedReadings(
  file: TextFile,
  options: HistoryOptions,
  monitored: readonly string[],
): AsyncGenerator<RecordedReading> {
  const isMessage = (line: string): boolean =>
    /^\s*(\[?\{|mesh\/v1\/|\$readings\/|[a-z][\w-]*\/[^,;\t]+ (\{|-?[\d.]+\s*$))/i.test(line);
  const head = await headOf(file, SAMPLE_LINES, isMessage);
  const decoding = await siteDecoding(options.data);
  if (head.some(isMessage) || head.filter((line) => line.trim() !== '').length < 2) {
    const { timeZone = decoding.timeZone } = options;
    if (!isTimeZone(timeZone)) throw file.report.error(`unknown time zone "${timeZone}"`);
    // The maximal `nowMs` accepts future timestamps, which a simulation's recording may have.
    yield* messageReadings(file, { ...decoding, timeZone, nowMs: Number.MAX_SAFE_INTEGER });
    return;
  }
  const readings: (RecordedReading & { tsMs: number })[] = [];
  const add = ({ line, device, timeNs, values }: TableRow): void => {
    for (const [name, value] of Object.entries(values)) {
      // A column such as sensor.hall_temperature is read as the metric `temperature` of the device sensor.hall.
      const metric = monitored.find(
        (each) => name === each || (/^[\w.-]+$/.test(name) && name.split(/[._]/).at(-1) === each),
      );
      if (metric === undefined) file.report.warn(`skipped column "${name}": it is not monitored`);
      else {
        const source = name === metric ? device : deviceId(`${device}.${name.slice(0, -metric.length - 1)}`);
        readings.push({
          line,
          site: decoding.site,
          device: source,
          tsMs: Number(timeNs / NS_PER_UNIT.ms),
          metrics: { [metric]: value },
        });
      }
    }
    if (readings.length > CSV_READINGS_MAX)
      throw file.report.error(`the table exceeds the limit of ${CSV_READINGS_MAX} monitored values`);
  };
  for await (const rows of csvHistory(file, options, decoding.timeZone)) for (const row of rows) add(row);
  yield* readings.sort((a, b) => a.tsMs - b.tsMs);
}

async function* messageReadings(file: TextFile, decoding: DecodeOptions): AsyncGenerator<RecordedReading> {
  let line = 0;
  for await (const batch of file.lines) {
    for (const text of batch) {
      line++;
      try {
        if (text.trim() !== '') yield* readingsOf(text.trim(), line, file, decoding);
      } catch (error) {
        file.report.skip('an invalid message', line, messageOf(error));
      }
    }
  }
}

function* readingsOf(
  text: string,
  line: number,
  { report }: TextFile,
  decoding: DecodeOptions,
): Generator<RecordedReading> {
  if (/^\[\s*(\{|$)/.test(text)) return report.skip('a JSON array; write one message per line', line);
  const plain = TOPIC_AND_PAYLOAD.exec(text);
  const message: Record<string, unknown> =
    plain === null ? Object(JSON.parse(text)) : { topic: plain[1], payload: plain[2] };
  const { topic, payload = '' } = message;
  if (typeof topic !== 'string') return report.skip('a line without a topic', line, text);
  if (isNestedDeeper(message)) return report.skip('a message that is nested too deeply', line);
  const recordedMs = parseTimestamp(timeOf(message), decoding.timeZone);
  const json = typeof payload === 'string' ? payload : JSON.stringify(payload);
  // Apart from `_via` and `_original`, a message of the readings stream is a `state` message.
  const [source, body] = isStreamTopic(topic)
    ? [streamSources(topic).state, json.replace(/,"_(via|original)":"[^"]+"/g, '')]
    : [topic, json];
  const updates = decodeMessage(
    { topic: source, payload: Buffer.from(body), receivedMs: recordedMs ?? Date.now(), account: '' },
    decoding,
  );
  for (const { site, device, reading, error } of updates) {
    if (error !== undefined) report.skip('an invalid reading', line, error.message);
    if (reading === undefined) continue;
    for (const name of reading.unavailable ?? []) report.warn(`"${name}" is unavailable`, line);
    for (const { field, reason } of reading.issues ?? []) report.warn(`"${field}" was not read as sent`, line, reason);
    yield { line, site, device, tsMs: reading.tsMs ?? recordedMs, metrics: reading.metrics };
  }
}
