import { isIPv4 } from 'node:net';
import { z } from 'zod';
import { type InterfaceAddress, isTunnel } from '../core/net/index.ts';

/** The address to which a node returns. `name` is its interface. `isFixed`: it was set with `--listen` or `--advertise`. */
export const preferredSchema = z.object({
  address: z.string(),
  name: z.string().optional(),
  isFixed: z.boolean().optional(),
});
type Preferred = z.infer<typeof preferredSchema>;

interface Situation {
  /** The node's address in the roster. */
  current: string;
  preferred: Preferred | undefined;
  /** The machine's usable addresses, the likeliest first. */
  ranked: readonly InterfaceAddress[];
  /** Those that share a subnet with another node. Undefined for a site's only node. */
  nearPeers: readonly string[] | undefined;
}

const isLinkLocal = (address: string): boolean => address.startsWith('169.254.');

/**
 * A node uses its preferred address, or else that interface's new one. While it has neither, it uses the best other address without
 * preferring it, so that it leaves a VPN or Wi-Fi again when the cable is back.
 */
export function chooseAddress(situation: Situation): { host: string; preferred: Preferred | undefined } {
  const { current, ranked, nearPeers } = situation;
  const preferred = situation.preferred?.isFixed ? undefined : situation.preferred;
  const isLasting = ({ address, name }: InterfaceAddress): boolean =>
    !isLinkLocal(address) && (nearPeers !== undefined || (isIPv4(address) && !isTunnel(name)));
  const isSuccessor = ({ address, name }: InterfaceAddress): boolean =>
    name === preferred?.name && isIPv4(address) === isIPv4(preferred.address) && !isLinkLocal(address);
  const usual = ranked.find(({ address }) => address === preferred?.address) ?? ranked.find(isSuccessor);
  const others = [...ranked.filter((each) => !preferred && each.address === current && isLasting(each)), ...ranked];
  const chosen = usual ?? others.find(({ address }) => nearPeers?.includes(address)) ?? others[0];
  if (chosen === undefined) return { host: current, preferred };
  const { address, name } = chosen;
  return { host: address, preferred: usual || (!preferred && isLasting(chosen)) ? { address, name } : preferred };
}
