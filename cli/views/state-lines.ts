import { count } from '../../core/command/output.ts';
import type { GatewayStatus } from '../../core/protocol/index.ts';

export function stateLines(gateways: readonly Pick<GatewayStatus, 'id' | 'state'>[]): string[] {
  const sharing = gateways.flatMap(({ id, state }) => (state === undefined ? [] : [{ id, state }]));
  const [most] = sharing.toSorted((one, other) => other.state.docs - one.state.docs);
  if (most === undefined) return [];
  const { docs, entries, removals } = most.state;
  return [
    `State    ${count(docs)} documents with ${count(entries)} values, shared by ${count(sharing.length)} gateways; ${count(removals)} tombstones`,
    ...sharing.flatMap(({ id, state }) => [
      ...(state.isWhole ? [] : [`         ${id} is catching up`]),
      ...(state.refused > 0 ? [`         ${id} rejected ${count(state.refused)} peer messages`] : []),
      ...(state.diverged > 0 ? [`         ${id} detected divergence ${count(state.diverged)} times`] : []),
    ]),
  ];
}
