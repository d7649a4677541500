/** The peer name that represents a remote site. */
export function siteName(site: string): string {
  return `site/${site}`;
}

/** Whether the peer name represents a remote site. */
export function isSite(peer: string): boolean {
  return peer.startsWith('site/');
}
