import { type NodeState, ownRecord } from './folder.ts';
import { mergeRosters, type NodeRecord, type Roster } from './roster.ts';

type AckChoice = NonNullable<NodeRecord['ack']>;

/** The site's `--ack` is the latest choice in any record of the roster, so it reaches joining and offline nodes with that. */
export function siteAck(roster: Roster): AckChoice | undefined {
  const choices = roster.flatMap(({ ack }) => ack ?? []);
  return choices.sort((a, b) => a.chosenMs - b.chosenMs || a.mode.localeCompare(b.mode)).at(-1);
}

export function withAck(state: NodeState, mode: AckChoice['mode'] | undefined, nowMs: number): NodeState {
  const saved = siteAck(state.nodes);
  if (mode === undefined || mode === (saved?.mode ?? 'local')) return state;
  const own = ownRecord(state);
  const ack = { mode, chosenMs: Math.max(Math.floor(nowMs), (saved?.chosenMs ?? 0) + 1) };
  return { ...state, nodes: mergeRosters(state.nodes, [{ ...own, ack, revision: own.revision + 1 }]) };
}
