/*
 * Quoting for InfluxQL statements. Line protocol has other rules; see escape.ts.
 * https://docs.influxdata.com/influxdb/v1/query_language/spec/#identifiers
 */

export function quoteIdentifier(name: string): string {
  return `"${name.replace(/["\\]/g, '\\$&').replaceAll('\n', '\\n')}"`;
}

export function quoteLiteral(text: string): string {
  return `'${text.replace(/['\\]/g, '\\$&').replaceAll('\n', '\\n')}'`;
}

/** A regular expression that matches exactly these texts. Code points stand for special characters, so that none can end it early. */
export function regexOfAny(texts: readonly string[]): string {
  const escaped = texts.map((text) => text.replace(/[^\w-]/gu, (char) => `\\x{${char.codePointAt(0)?.toString(16)}}`));
  return `/^(${escaped.join('|')})$/`;
}
