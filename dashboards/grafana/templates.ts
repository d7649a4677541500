import { parseDuration } from '../../core/base/time/index.ts';

export interface CheckOptions {
  /** End of the time range, as wall time. */
  nowMs: number;
  spanMs?: number;
  interval?: string;
  /** Variable values by name. Default: the variable's own default, or its first choice. */
  choices?: Readonly<Record<string, string>>;
}

const SPAN_MS = 3_600_000;
const INTERVAL = '10s';

/**
 * Replaces `$name`, `${name}` and `${name:format}` as Grafana does, and leaves unknown variables unchanged. If `values` has the key
 * `name:format`, that value is used as it is, instead of formatting the value of `name`.
 */
export function interpolate(text: string, values: Readonly<Record<string, string>>): string {
  return text.replace(
    /\$(\w+)|\$\{(\w+)(?::([\w:]+))?\}/g,
    (whole, bare?: string, braced?: string, format?: string) => {
      const value = values[bare ?? braced ?? ''];
      const formatted = format === 'regex' ? value?.replace(/[\\^$*+?.()|[\]{}/]/g, '\\$&') : value;
      return values[`${braced}:${format}`] ?? formatted ?? whole;
    },
  );
}

/** Interpolates a dashboard's own variables, `values`, and Grafana's global ones. */
export function replacer(values: Readonly<Record<string, string>>, options: CheckOptions): (query: string) => string {
  const { nowMs, spanMs = SPAN_MS, interval = INTERVAL } = options;
  const all: Record<string, string> = {
    ...values,
    timeFilter: `time >= ${nowMs - spanMs}ms and time <= ${nowMs}ms`,
    __from: String(nowMs - spanMs),
    '__from:date:ZZ': '+0000',
    __to: String(nowMs),
    __range: `${spanMs / 1_000}s`,
    __timezone: 'UTC',
    __interval: interval,
    __interval_ms: String(parseDuration(interval)),
  };
  return (query) => interpolate(query, all);
}
