/**
 * The URL without credentials, for use in a store's name, which read-only users see. It is not normalized further, because
 * checkpoints record each store's progress under its name.
 */
export function addressOf(url: string): string {
  return url.replace(/^(https?:\/\/)[^/?#]*@/i, '$1').replace(/\/+$/, '');
}
