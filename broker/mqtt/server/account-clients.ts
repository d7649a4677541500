import type { AedesClient } from './aedes-types.ts';

/** The connected clients of each account. Most accounts have one, which needs no set. */
export class AccountClients {
  readonly #clients = new Map<string, AedesClient | Set<AedesClient>>();

  of(account: string): AedesClient[] {
    const known = this.#clients.get(account);
    return known instanceof Set ? [...known] : known ? [known] : [];
  }

  add(account: string, client: AedesClient): void {
    const known = this.#clients.get(account);
    if (known instanceof Set) known.add(client);
    else this.#clients.set(account, known ? new Set([known, client]) : client);
  }

  delete(account: string, client: AedesClient): void {
    const known = this.#clients.get(account);
    if (known instanceof Set ? known.delete(client) && known.size === 0 : known === client)
      this.#clients.delete(account);
  }
}
