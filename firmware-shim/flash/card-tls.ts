import { LatticeError } from '../../core/base/errors/index.ts';
import { isTlsUrl, portOf, tlsUrl } from '../../core/net/index.ts';
import type { Endpoints } from '../../core/site/local-mesh/index.ts';

export interface CardTlsInput {
  brokers: readonly string[];
  /** False for --no-tls. */
  isWanted: boolean;
  ca: string | undefined;
  /** The mesh whose credentials the card gets; undefined if it is for another mesh or a third-party broker. */
  mesh: Pick<Endpoints, 'ca' | 'brokers' | 'tlsRequired'> | undefined;
  /** Whether a URL is known to reach that mesh directly, rather than a proxy with its own certificate. */
  isDirect: (url: string) => boolean;
}

/** Chooses a card's broker URLs and the CA that it pins. Throws USAGE. */
export function cardTls(
  { brokers, isWanted, ca, mesh, isDirect }: CardTlsInput,
  warn: (text: string) => void,
): { brokers: readonly string[]; ca: string | undefined } {
  if (!isWanted) {
    if (mesh?.tlsRequired) throw new LatticeError('USAGE', '--no-tls: this mesh accepts only TLS (tls.required).');
    if (ca !== undefined || brokers.some(isTlsUrl))
      throw new LatticeError('USAGE', '--no-tls cannot be combined with --ca-file, mqtts:// or wss://.');
    return { brokers, ca };
  }
  // Whether a URL can be upgraded to TLS: a forwarded MQTT port passes TLS through, but an HTTP proxy does not.
  const takesTls = (url: string): boolean =>
    mesh?.ca !== undefined && (!url.startsWith('ws:') || mesh.brokers.some(({ wsPort }) => wsPort === portOf(url)));
  const plain = brokers.find((url) => !isTlsUrl(url) && !takesTls(url));
  if (plain !== undefined) {
    warn(
      `Warning: ${plain} is not encrypted. Pass mqtts:// URLs with --broker and --ca-file, or confirm with --no-tls.`,
    );
    return { brokers, ca };
  }
  const secured = brokers.map(tlsUrl);
  if (ca !== undefined) return { brokers: secured, ca };
  if (mesh?.ca !== undefined && brokers.some((url) => !isTlsUrl(url) || isDirect(url))) {
    return { brokers: secured, ca: mesh.ca };
  }
  warn(
    `${secured[0]} needs a certificate from a public CA. For a mesh's own, pass --ca-file; \`lattice ca export\` prints it.`,
  );
  return { brokers: secured, ca };
}
