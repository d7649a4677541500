import { readFile } from 'node:fs/promises';
import { endianness } from 'node:os';

/** Keeps the list well within a roster exchange's 1 MiB. Clients beyond it notice a failover by their keep-alive. */
export const CONNECTIONS_MAX = 20_000;

/** An established socket in /proc/net/tcp or tcp6 (proc(5)). A dual-stack listener has IPv4-mapped addresses. */
const ESTABLISHED = /: (?:0{16}[0F]{8})?(\w{8}):(\w{4}) (?:0{16}[0F]{8})?(\w{8}):(\w{4}) 01 /g;

/** The kernel's TCP connections, of every process and thread. Empty outside Linux. */
export async function readTcpTable(): Promise<string> {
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
