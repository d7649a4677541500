import { createReadStream } from 'node:fs';
import { createInterface } from 'node:readline';
import { EXIT, LatticeError, messageOf } from '../../../core/errors/index.ts';
import { meshTopic, parseMeshTopic, parseReading } from '../../../core/protocol/index.ts';
import { anomaliesConfigSchema, Detector } from '../../../gateway/analytics/anomalies/index.ts';

/**
 * Runs the detector of the gateways over readings that were written down, as `lattice sub --json` and `lattice sim --dry-run` print
 * them, and prints its alerts in the same form. Throws CONFIG_UNREADABLE and CONFIG_INVALID.
 */
export async function detect(file: string | undefined): Promise<number> {
  const detector = new Detector({
    ...{ by: 'lattice-detect', ...anomaliesConfigSchema.parse({}) },
    onAlert: (site, device, alert) => {
      const line = { topic: meshTopic(site, device, 'alert'), payload: JSON.stringify(alert) };
      process.stdout.write(`${JSON.stringify(line)}\n`);
    },
  });
  const input = file === undefined || file === '-' ? process.stdin : createReadStream(file);
  let at = 0;
  try {
    for await (const line of createInterface({ input, crlfDelay: Number.POSITIVE_INFINITY })) {
      at++;
      if (line !== '') noteLine(detector, line);
    }
  } catch (cause) {
    if (at === 0) throw new LatticeError('CONFIG_UNREADABLE', `${messageOf(cause)}.`, { cause });
    throw new LatticeError('CONFIG_INVALID', `${file ?? 'Input'}, line ${at}: ${messageOf(cause)}`, { cause });
  }
  return EXIT.ok;
}

function noteLine(detector: Detector, line: string): void {
  const { topic, payload } = JSON.parse(line) as { topic: unknown; payload: unknown };
  const source = parseMeshTopic(String(topic));
  if (source?.kind !== 'state') return;
  const { tsMs, ...reading } = parseReading(Buffer.from(String(payload)), Number.MAX_SAFE_INTEGER);
  if (tsMs !== undefined) detector.note({ site: source.site, device: source.device, tsMs, ...reading });
}
