/**
 * Unicode can write an accented letter as one character or as two. The returned function gives each name in the form in which it first
 * saw it. Normalizing instead would rename the metrics of a file that was imported before.
 */
export function firstSpellings(): (name: string) => string {
  const seen = new Map<string, string>();
  return (name) => seen.getOrInsertComputed(name.normalize(), () => name);
}
