const SHARE_FILTER = /^\$share\/([^/+#]+)\/(.+)$/s;

/** Parses `$share/{group}/{filter}` (MQTT 5, section 4.8.2). */
export function parseShareFilter(text: string): { group: string; filter: string } | undefined {
  const match = SHARE_FILTER.exec(text);
  return match === null ? undefined : { group: match[1] as string, filter: match[2] as string };
}
