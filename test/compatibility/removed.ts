/** The documented names that have gone on purpose, as they appear in surface.json and outputs.json. Each has an upgrade step in the changelog. */
const REMOVED = [
  /^gateway\.standBy\b/,
  /^gateway lattice_gateway_(stand_by_log_(bytes|dropped|records)|readings_healed) /,
  /\.sharding\.(standByLog|takeovers\.healed)\b/,
  // The one metric of the probe that `lattice doctor` sends.
  /^gateway \/devices \[\]\.metrics\.probe\b/,
];

export const isRemoved = (line: string): boolean => REMOVED.some((pattern) => pattern.test(line));
