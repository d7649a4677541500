export function siteName(site: string): string {
  return `site/${site}`;
}

export function isSite(peer: string): boolean {
  return peer.startsWith('site/');
}
