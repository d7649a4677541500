/**
 * A store's URL for its name, which readers see: without a login. It is not normalized otherwise, because checkpoints record
 * each store's progress under its name.
 */
export function addressOf(url: string): string {
  return url.replace(/^(https?:\/\/)[^/?#]*@/i, '$1').replace(/\/+$/, '');
}
