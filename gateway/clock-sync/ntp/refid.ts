/*
 * Reference ids (RFC 5905, section 7.3): 32 bits that identify a server's time source. At stratum 1 they are up to four ASCII
 * letters naming a kind of clock, at stratum 0 a kiss code (section 7.4), and from stratum 2 on the upstream server's IPv4
 * address or a hash of its IPv6 address.
 */

const PRINTABLE = /^[\x20-\x7e]*$/;

/** `text` is one to four ASCII letters. */
export function refidOfText(text: string): number {
  return Buffer.from(text.padEnd(4, '\0'), 'latin1').readUInt32BE(0);
}

/** Formats a reference id for display: `GPS`, `RATE`, `192.0.2.1`, or hexadecimal if a stratum 0 or 1 id is not printable. */
export function refidText(refid: number, stratum: number): string {
  const bytes = Buffer.alloc(4);
  bytes.writeUInt32BE(refid);
  if (stratum > 1) return bytes.join('.');
  const text = bytes.toString('latin1').replace(/\0+$/, '');
  return PRINTABLE.test(text) ? text : bytes.toString('hex');
}
