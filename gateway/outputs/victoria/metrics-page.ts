export interface MetricsPage {
  /** The process's start time in epoch seconds, by its own clock. */
  startedS: number;
  uptimeS: number;
  /** For a vminsert: the number of broken connections to vmstorage. */
  brokenConnections: number;
  /** Its command-line flags, with their defaults. */
  flags: ReadonlyMap<string, string>;
}

/** Undefined if the text is not from VictoriaMetrics. */
export function parseMetricsPage(text: string): MetricsPage | undefined {
  const valuesOf = (name: string): number[] =>
    [...text.matchAll(new RegExp(`^${name}(?:\\{.*\\})? (\\d+)$`, 'gm'))].map((match) => Number(match[1]));
  const [[startedS], [uptimeS]] = [valuesOf('vm_app_start_timestamp'), valuesOf('vm_app_uptime_seconds')];
  if (startedS === undefined || uptimeS === undefined) return undefined;
  const flags = [...text.matchAll(/^flag\{name="([^"]+)", ?value="([^"]*)"/gm)];
  return {
    startedS,
    uptimeS,
    brokenConnections: valuesOf('vm_rpc_connection_errors_total').reduce((sum, count) => sum + count, 0),
    flags: new Map(flags.map(([, name, value]) => [name as string, value as string])),
  };
}

const DAY_MS = 86_400_000;
const UNIT_MS: Record<string, number> = {
  ms: 1,
  s: 1_000,
  m: 60_000,
  h: 3_600_000,
  d: DAY_MS,
  w: 7 * DAY_MS,
  M: 31 * DAY_MS,
  y: 365 * DAY_MS,
};

/** A duration flag such as `1m30s` or `2y`; a bare number is months. Undefined if it cannot be read. */
export function durationMs(text: string | undefined): number | undefined {
  if (text === undefined || text === '') return undefined;
  const parts = [...(/\d$/.test(text) ? `${text}M` : text).matchAll(/([\d.]+)([^\d.]+)/g)];
  const total = parts.reduce(
    (sum, [, amount, unit = '']) => sum + Number(amount) * (UNIT_MS[unit] ?? UNIT_MS[unit.toLowerCase()] ?? Number.NaN),
    0,
  );
  return parts.length > 0 && Number.isFinite(total) ? total : undefined;
}
