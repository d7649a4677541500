import { parser } from 'mqtt-packet';

const CONNECT = 0x10;
const BYTES_MAX = 4_096;

/** Extracts the username and client id from a refused connection's first bytes, if they hold a whole CONNECT. */
export function loginNamesIn(first: Buffer): { username?: string | undefined; clientId?: string } {
  let names = {};
  if (first[0] !== CONNECT) return names;
  parser()
    .on('error', () => {})
    .once('packet', (packet) => {
      if (packet.cmd === 'connect') names = { username: packet.username, clientId: packet.clientId };
    })
    .parse(first.subarray(0, BYTES_MAX));
  return names;
}
