import { parseSenmlJson, type ReadingJson } from '../../core/protocol/payload/senml.ts';
import { senmlSamples } from '../../core/protocol/payload/senml-records.ts';
import { inTableUnits } from '../../core/protocol/payload/units.ts';

/** The readings of a pack as unchecked `state` payloads. Throws READING_NOT_JSON, READING_SCHEMA. */
export function parseSenml(payload: Uint8Array, nowWallMs: number): ReadingJson[] {
  const json = parseSenmlJson(payload);
  const device = Array.isArray(json) ? String(json[0]?.bn).split(/[/:]/).at(-2) : undefined;
  return senmlSamples(json, nowWallMs, device).map(({ time, header, values, units }) => ({
    ts: time,
    ...Object.fromEntries(Object.entries(header).filter(([, value]) => value !== undefined)),
    ...inTableUnits(values, units),
  }));
}
