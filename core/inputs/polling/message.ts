import {
  DECLARE_KEY,
  type Declared,
  decodeMessage,
  meshTopic,
  type NormalReading,
  withIssues,
} from '../../protocol/index.ts';
import type { Point, Poll } from './descriptor.ts';

export function declaredOf(points: readonly Point[]): Declared {
  const by = <Key extends 'unit' | 'role'>(key: Key): Record<string, NonNullable<Point[Key]>> =>
    Object.fromEntries(points.flatMap((point) => (point[key] === undefined ? [] : [[point.name, point[key]]])));
  const textNames = points.flatMap(({ name, isText }) => (isText ? name : []));
  return { units: by('unit'), roles: by('role'), ...(textNames.length > 0 && { textNames }) };
}

/** Returns the function that makes a device's `state` payloads. `isUnheard` is for the nulls of a device that did not answer. */
export function stateEncoder(
  points: readonly Point[],
): (values: Poll['values'], isUnheard?: boolean, issues?: Poll['issues']) => string {
  const declared = declaredOf(points);
  return (values, isUnheard, issues) =>
    JSON.stringify({ ...values, [DECLARE_KEY]: isUnheard ? { ...declared, isUnheard } : withIssues(declared, issues) });
}

/** Decodes a `state` payload as gateways will. Throws their error if it has no valid reading. */
export function decodePoll(payload: Uint8Array, nowMs: number, timeZone = 'UTC'): NormalReading[] {
  const message = { topic: meshTopic('site', 'device', 'state'), payload, receivedMs: Math.round(nowMs), account: '' };
  const updates = decodeMessage(message, { site: 'site', timeZone });
  const readings = updates.flatMap(({ reading }) => reading ?? []);
  if (readings.length === 0 && updates[0]?.error !== undefined) throw updates[0].error;
  return readings;
}
