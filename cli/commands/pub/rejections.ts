import { LatticeError } from '../../../core/errors/index.ts';
import { meshTopic, parseReading, parseSenml } from '../../../core/protocol/index.ts';

const READING_TOPIC = /^mesh\/v1\/([^/]*)\/([^/]*)\/(state|backfill)$/;

/** The errors with which a gateway will reject a message's readings. Empty for valid readings and for other topics. */
export function rejectionsOf(topic: string, message: string, nowWallMs: number): LatticeError[] {
  const [, site, device, kind] = READING_TOPIC.exec(topic) ?? [];
  if (site === undefined || device === undefined) return [];
  const errors: LatticeError[] = [];
  const check = (parse: () => unknown): void => {
    try {
      parse();
    } catch (error) {
      if (!(error instanceof LatticeError)) throw error;
      errors.push(error);
    }
  };
  check(() => {
    meshTopic(site, device, 'state');
    const readings =
      kind === 'state' ? [message] : parseSenml(Buffer.from(message), nowWallMs).map((json) => JSON.stringify(json));
    for (const reading of readings) check(() => parseReading(Buffer.from(reading), nowWallMs));
  });
  return errors;
}
