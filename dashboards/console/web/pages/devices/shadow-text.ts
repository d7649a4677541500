import type { Refusal } from '../../../../../core/device/link/index.ts';
import type { ShadowDocument } from '../../../../../core/protocol/shadow/document.ts';

export type Shadow = Pick<ShadowDocument, 'state' | 'version' | 'waiting' | 'conflicts' | 'warning'>;

/** The device's reason for each setting that it refuses. A refusal of an earlier version says nothing about the present value. */
export function refusalsOf({ state: { reported, delta = {} }, version }: Shadow): Map<string, string> {
  // A device can report anything under this name.
  const listed = [reported?.['refused']].flat() as (Partial<Refusal & { version: number }> | null | undefined)[];
  return new Map(
    listed.flatMap((each) => {
      if (typeof each?.setting !== 'string' || typeof each.reason !== 'string') return [];
      const isCurrent = each.version === undefined ? Object.hasOwn(delta, each.setting) : each.version >= version;
      return isCurrent ? [[each.setting, each.reason] as const] : [];
    }),
  );
}

/** A setting's value, with a line for each nested value. Text is quoted only where it could be taken for another type. */
export function valueLines(value: unknown, path: string[] = []): string[] {
  const isNested = (each: unknown): each is object => typeof each === 'object' && each !== null;
  if (isNested(value) && Object.values(value).some((each) => !Array.isArray(value) || isNested(each)))
    return Object.entries(value).flatMap(([key, each]) => valueLines(each, [...path, key]));
  const word = (each: unknown): string =>
    typeof each === 'string' && /^(true|false|null|none|[-\d.\s]*)$/.test(each) ? `“${each}”` : String(each);
  const text = (isNested(value) ? Object.values(value) : [value]).map(word).join(', ') || 'none';
  return [path.length > 0 ? `${path.join('.')}: ${text}` : text];
}
