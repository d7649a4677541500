/** Copies an object, and keeps only some keys in those of its `fields` that it has. Each of them is a record. */
export function filterRecords<T extends object>(of: T, fields: (keyof T)[], isKept: (key: string) => boolean): T {
  const kept = (all: object): object => Object.fromEntries(Object.entries(all).filter(([key]) => isKept(key)));
  return { ...of, ...Object.fromEntries(fields.flatMap((field) => (of[field] ? [[field, kept(of[field])]] : []))) };
}
