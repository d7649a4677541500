import { clockFaults, type GatewayStatus } from '../../../core/protocol/index.ts';
import { HttpClient, outputOf, readStoreDamage } from '../../../core/store-client/index.ts';
import type { Site } from '../../wiring/index.ts';

const STORE_TIMEOUT_MS = 2_000;

/** A URL in an error message may hold a password or a token. */
export const withoutUrls = (text: string): string => text.replace(/\b[a-z][\w+]{1,20}:\/\/\S*[^\s.,:]/gi, '(URL)');

/** The findings of `lattice status` that one node can see. */
export async function problemsOf({ config, clock, readings }: Site, status: GatewayStatus): Promise<string[]> {
  const { id, delivery, membership, stores = [], problems = [] } = status;
  const nodeOf = (part: string): string => config.machines?.[part] ?? part;
  const http =
    outputOf(config.store).isEmbedded && new HttpClient({ ...config.store, timeoutMs: STORE_TIMEOUT_MS }, { clock });
  const found = [
    ...(membership?.members ?? []).map(
      ({ name, state }) => ['dead', 'left'].includes(state) && `${nodeOf(name)} is down.`,
    ),
    !status.brokerUp && `${nodeOf(id)} cannot reach a broker.`,
    status.buffer.refuses && `${nodeOf(id)} has stopped taking readings: ${status.buffer.refuses}`,
    stores.some(({ isUp }) => !isUp) && `${nodeOf(id)} cannot write to a store.`,
    ...(delivery?.origins ?? []).flatMap(({ broker, state }) =>
      state === 'up' ? readings.brokerProblems.get(broker) : state !== 'lost' && `${nodeOf(broker)} is down.`,
    ),
    ...problems.map(({ reason }) => reason),
    ...(http ? await readStoreDamage(http).finally(() => http.close()) : []),
    ...clockFaults([status]).map(({ fault, text }) => fault === 'wrong' && `${text}.`),
    delivery?.gaps.some(({ acknowledged }) => !acknowledged) && 'The site has lost readings.',
    Boolean(status.deadLetters) && 'The site has rejected messages.',
  ];
  return [...new Set(found.flatMap((text) => (text ? withoutUrls(text) : [])))];
}
