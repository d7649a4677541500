import { count } from '../../core/command/output.ts';
import type { GatewayStatus } from '../../core/protocol/index.ts';

/** How the gateways are with the state that they share: one line when all is well, and one for each that is not. */
export function stateLines(gateways: readonly Pick<GatewayStatus, 'id' | 'state'>[]): string[] {
  const sharing = gateways.flatMap(({ id, state }) => (state === undefined ? [] : [{ id, state }]));
  const [most] = sharing.toSorted((one, other) => other.state.docs - one.state.docs);
  if (most === undefined) return [];
  const { docs, entries, removals } = most.state;
  return [
    `State    ${count(docs)} documents with ${count(entries)} values, shared by ${count(sharing.length)} gateways; ${count(removals)} removals kept`,
    ...sharing.flatMap(({ id, state }) => [
      ...(state.isWhole ? [] : [`         ${id} is taking in a large difference`]),
      ...(state.refused > 0 ? [`         ${id} has refused ${count(state.refused)} messages of others`] : []),
      ...(state.diverged > 0
        ? [`         ${id} has found ${count(state.diverged)} times that another had not the same`]
        : []),
    ]),
  ];
}
