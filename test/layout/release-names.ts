/** A release of Lattice by its number, or the words for one. A number alone could be a value, an address or another program's version. */
const RELEASE =
  /(?<![\w.@/^-])v?0\.[1-9]\d?\.(?:0|x)(?!\.?\d)|\b(?:Lattice|release) 0\.\d|\b(?:older|earlier) (?:release|Lattice|gateway|broker|node|store|hub)s?\b|\blegacy\b/i;

/** The numbers of the lines that name a release. */
export function linesNamingReleases(source: string): number[] {
  if (!RELEASE.test(source)) return [];
  return source.split('\n').flatMap((line, index) => (RELEASE.test(line) ? index + 1 : []));
}
