/** What an alert is about. A rule's alerts are keyed by `DEVICE`, `DEVICE/METRIC` or, if the metric is missing, `DEVICE?METRIC`. */
export interface Subject {
  device: string;
  metric?: string | undefined;
  isMissing?: boolean | undefined;
}

export function keyOf({ device, metric, isMissing }: Subject): string {
  return metric === undefined ? device : `${device}${isMissing ? '?' : '/'}${metric}`;
}

export function subjectOf(key: string): Subject {
  const at = key.search(/[/?]/);
  if (at < 0) return { device: key };
  return { device: key.slice(0, at), metric: key.slice(at + 1), ...(key[at] === '?' && { isMissing: true }) };
}
