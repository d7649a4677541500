export const NTFY_SERVER = 'https://ntfy.sh';
export const NTFY_TOPIC = /^lattice-[a-z\d]{20}$/;
/** 32 characters, without those that look alike. */
const ALPHABET = 'abcdefghijkmnpqrstuvwxyz23456789';

/**
 * Generates a topic name with 100 random bits, since anyone who knows an ntfy topic's name can read it. Uses `getRandomValues`, because
 * browsers lack `randomUUID` on a page served over plain HTTP.
 */
export function newNtfyTopic(): string {
  return `lattice-${Array.from(crypto.getRandomValues(new Uint8Array(20)), (byte) => ALPHABET[byte % 32]).join('')}`;
}

/** A server's address without its login, query and final slash. */
export function shownServer(server: string): string {
  const { origin, pathname } = new URL(server);
  return origin + pathname.replace(/\/+$/, '');
}

/** Subscribes the Android app. https://docs.ntfy.sh/subscribe/phone/#ntfy-links */
export function ntfyAppLink(server: string, topic: string): string {
  const url = `${shownServer(server)}/${topic}`;
  return url.replace(/^https?/, 'ntfy') + (url.startsWith('http:') ? '?secure=false' : '');
}
