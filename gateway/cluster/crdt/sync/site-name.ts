/** The name of whoever speaks for another site. */
export function siteName(site: string): string {
  return `site/${site}`;
}

/** Whether it is the name of one who speaks for another site. */
export function isSite(peer: string): boolean {
  return peer.startsWith('site/');
}
