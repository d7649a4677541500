/** What to do about a command that cannot reach another site's device from here. */
export function otherSiteAdvice(site: string, command = 'the command'): string {
  return `Run ${command} on a node of ${site}. See docs/sites.md.`;
}
