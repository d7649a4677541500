import { once } from 'node:events';
import { readFile } from 'node:fs/promises';
import { createServer, type Server } from 'node:http';
import { endianness } from 'node:os';
import type { Logger } from 'pino';
import { listenError } from '../core/base/process/index.ts';
import { ipv4Addresses } from '../core/net/index.ts';
import { LOOPBACK } from '../core/site/local-mesh/index.ts';
import { type NodeState, ownRecord } from './folder.ts';
import type { Sync } from './messages.ts';
import type { Parts } from './parts.ts';
import { activeNodes, portsOf } from './roster.ts';
import { hashOf } from './tokens.ts';

/** Keeps the list well within a roster exchange's 1 MiB. Clients beyond it notice a failover by their keep-alive. */
const CONNECTIONS_MAX = 20_000;
/** An established socket in /proc/net/tcp or tcp6 (proc(5)). A dual-stack listener has IPv4-mapped addresses. */
const ESTABLISHED = /: (?:0{16}[0F]{8})?(\w{8}):(\w{4}) (?:0{16}[0F]{8})?(\w{8}):(\w{4}) 01 /g;

interface ConnectionList {
  text: string;
  hash: string;
}

const listOf = (text: string): ConnectionList => ({ text, hash: hashOf(text).slice(0, 16) });

/**
 * A node's side of the floating address, which keepalived moves (cli/commands/service/keepalived.ts). It answers keepalived's checks
 * in plain HTTP on loopback, which a shell can do without starting a TLS client. The holder also shares its list of TCP connections,
 * so that the next holder can reset them after this machine has died.
 */
export class FloatingAddress {
  readonly #state: () => NodeState;
  readonly #parts: Parts;
  readonly #log: Logger;
  #server: Server | undefined;
  /** Undefined unless this node holds the address. */
  #own: ConnectionList | undefined;
  #inherited: ConnectionList | undefined;
  #wasTruncated = false;

  constructor(state: () => NodeState, parts: Parts, log: Logger) {
    this.#state = state;
    this.#parts = parts;
    this.#log = log;
  }

  /** Call it every second. Does nothing on a site without a floating address. Throws PORT_TAKEN. */
  async refresh(): Promise<void> {
    const address = this.#state().floating?.address;
    if (address === undefined) return this.stop();
    if (this.#server === undefined) await this.#listen();
    const isHeld = ipv4Addresses().some((each) => each.address === address);
    const all = isHeld ? connectionsTo(address, await readTcpTable()) : [];
    if (all.length > CONNECTIONS_MAX && !this.#wasTruncated)
      this.#log.warn({ connections: all.length, limit: CONNECTIONS_MAX }, 'a failover cannot reset every connection');
    this.#wasTruncated = all.length > CONNECTIONS_MAX;
    this.#own = isHeld ? listOf(all.slice(0, CONNECTIONS_MAX).join('\n')) : undefined;
  }

  stop(): void {
    this.#server?.close();
    this.#server = undefined;
    this.#own = undefined;
  }

  status(): Pick<Sync, 'floating' | 'holdsFloating' | 'connectionsHash'> {
    const { floating } = this.#state();
    return { floating, holdsFloating: this.#own && true, connectionsHash: this.#inherited?.hash };
  }

  /** The holder's connections, unless the peer has this list already. */
  connectionsFor({ connectionsHash }: Sync): string | undefined {
    return this.#own?.hash === connectionsHash ? undefined : this.#own?.text;
  }

  inherit({ connections }: Sync): void {
    if (connections !== undefined) this.#inherited = listOf(connections);
  }

  async #listen(): Promise<void> {
    const port = portsOf(ownRecord(this.#state())).floatingCheck;
    const server = createServer(({ url }, response) => {
      const body = this.#answer(url);
      response.writeHead(body === undefined ? 503 : 200).end(body);
    });
    await once(server.listen(port, LOOPBACK).unref(), 'listening').catch((error: unknown) => {
      throw listenError(error, LOOPBACK, port);
    });
    this.#server = server.on('error', () => {});
  }

  /** Undefined fails the check. Paths start with the address, so keepalived releases one that the site no longer uses. */
  #answer(url: string | undefined): string | undefined {
    const { floating, nodes } = this.#state();
    const parts = this.#parts;
    switch (url) {
      case `/${floating?.address}/health`:
        return parts.checkHealth(`floating ${floating?.address}`) === undefined ? '' : undefined;
      case `/${floating?.address}/peers`:
        // Of two nodes, neither can tell which one is cut off.
        return activeNodes(nodes, 'broker').length < 3 || parts.broker?.reachable().length ? '' : undefined;
      case `/${floating?.address}/connections`:
        return this.#inherited?.text ?? '';
      default:
        return undefined;
    }
  }
}

/** The kernel's TCP connections, of every process and thread. Empty outside Linux. */
async function readTcpTable(): Promise<string> {
  const read = (name: string): Promise<string> => readFile(`/proc/net/${name}`, 'latin1').catch(() => '');
  return (await read('tcp')) + (await read('tcp6'));
}

/** The connections to `address` in the table, each as `PORT CLIENT CLIENT_PORT`. */
export function connectionsTo(address: string, table: string): string[] {
  const dotted = (hex = ''): string => {
    const bytes = Buffer.from(hex, 'hex');
    return (endianness() === 'LE' ? bytes.reverse() : bytes).join('.');
  };
  return [...table.matchAll(ESTABLISHED)]
    .filter(([, local]) => dotted(local) === address)
    .map(([, , port, client, clientPort]) => `${Number(`0x${port}`)} ${dotted(client)} ${Number(`0x${clientPort}`)}`);
}
