/** Replaces `$name`, `${name}` and `${name:format}` as Grafana does; unknown names stay. */
export function interpolate(text: string, values: Readonly<Record<string, string>>): string {
  return text.replace(/\$(\w+)|\$\{(\w+)(?::(\w+))?\}/g, (whole, bare?: string, braced?: string, format?: string) => {
    const value = values[bare ?? braced ?? ''];
    if (value === undefined) return whole;
    return format === 'regex' ? value.replace(/[\\^$*+?.()|[\]{}/]/g, '\\$&') : value;
  });
}

/** A variable's choices: the values that match its regex, or the regex's capture from each. */
export function choicesOf(texts: readonly string[], regex: string | undefined): string[] {
  const pattern = new RegExp(/^\/(.*)\/$/s.exec(regex ?? '')?.[1] ?? '');
  const matches = texts.map((text) => pattern.exec(text)).filter((match) => match !== null);
  return [...new Set(matches.map((match) => match[1] ?? match.input))].sort();
}
