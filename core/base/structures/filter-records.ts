/** Copies an object. Each of its `fields`, if present, is a record, of which only the keys that pass `isKept` are copied. */
export function filterRecords<T extends object>(
  of: T,
  fields: readonly (keyof T)[],
  isKept: (key: string) => boolean,
): T {
  const kept = (all: object): object => Object.fromEntries(Object.entries(all).filter(([key]) => isKept(key)));
  return { ...of, ...Object.fromEntries(fields.flatMap((field) => (of[field] ? [[field, kept(of[field])]] : []))) };
}
