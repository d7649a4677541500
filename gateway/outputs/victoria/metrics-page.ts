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
