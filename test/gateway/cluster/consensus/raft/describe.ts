import { asConfChangeV2 } from '../../../../../gateway/cluster/consensus/raft/conf-change.ts';
import { decodeConfChange } from '../../../../../gateway/cluster/consensus/raft/conf-change-data.ts';
import type { Ready } from '../../../../../gateway/cluster/consensus/raft/ready.ts';
import type { TrackerConfig } from '../../../../../gateway/cluster/consensus/raft/tracker/config.ts';
import type { ProgressMap } from '../../../../../gateway/cluster/consensus/raft/tracker/progress.ts';
import {
  type ConfState,
  type Entry,
  type HardState,
  LOCAL_APPEND_THREAD,
  LOCAL_APPLY_THREAD,
  type Message,
  NONE,
  type NodeId,
  type ReadState,
  type Snapshot,
  type SoftState,
} from '../../../../../gateway/cluster/consensus/raft/types.ts';
import { formatConfChanges } from './confchange/notation.ts';

/* Formats messages and states like etcd's util.go, so that traces are comparable with etcd's recorded ones. */

export type EntryFormatter = (data: Uint8Array) => string;

function describeHardState({ term, vote, commit }: HardState): string {
  return `Term:${term}${vote === NONE ? '' : ` Vote:${vote}`} Commit:${commit}`;
}

function describeSoftState({ lead, role }: SoftState): string {
  return `Lead:${lead} State:${role}`;
}

function describeConfState(state: ConfState): string {
  const ids = (list: readonly NodeId[]): string => `[${list.join(' ')}]`;
  return (
    `Voters:${ids(state.voters)} VotersOutgoing:${ids(state.votersOutgoing)} ` +
    `Learners:${ids(state.learners)} LearnersNext:${ids(state.learnersNext)} AutoLeave:${state.autoLeave}`
  );
}

function describeSnapshot({ metadata }: Snapshot): string {
  return `Index:${metadata.index} Term:${metadata.term} ConfState:${describeConfState(metadata.confState)}`;
}

/** For example: 1/12 EntryNormal "data". */
export function describeEntry(entry: Entry, format: EntryFormatter = quote): string {
  const text =
    entry.type === 'EntryNormal'
      ? format(entry.data)
      : formatConfChanges(asConfChangeV2(decodeConfChange(entry)).changes);
  return `${entry.term}/${entry.index} ${entry.type}${text === '' ? '' : ` ${text}`}`;
}

export function describeEntries(entries: readonly Entry[], format?: EntryFormatter): string {
  return entries.map((entry) => `${describeEntry(entry, format)}\n`).join('');
}

/** For example: 1->2 MsgApp Term:1 Log:1/11 Commit:11 Entries:[1/12 EntryNormal "data"]. Lines after the first are indented. */
export function describeMessage(message: Message, format?: EntryFormatter, indent = ''): string {
  const { type, from, to, term, logTerm, index, entries, snapshot, responses = [] } = message;
  let text = `${indent}${describeTarget(from)}->${describeTarget(to)} ${type} Term:${term} Log:${logTerm}/${index}`;
  if (message.reject) text += ` Rejected (Hint: ${message.rejectHint})`;
  if (message.commit !== 0) text += ` Commit:${message.commit}`;
  if (message.vote !== NONE) text += ` Vote:${message.vote}`;
  if (entries.length === 1) text += ` Entries:[${describeEntry(entries[0]!, format)}]`;
  else if (entries.length > 1) {
    text += ` Entries:[${entries.map((entry) => `\n${indent}  ${describeEntry(entry, format)}`).join('')}\n${indent}]`;
  }
  if (snapshot !== undefined) text += `\n${indent}  Snapshot: ${describeSnapshot(snapshot)}`;
  if (responses.length > 0) {
    const lines = responses.map((response) => `\n${describeMessage(response, format, `${indent}  `)}`);
    text += ` Responses:[${lines.join('')}\n${indent}]`;
  }
  return text;
}

/** Prints each non-empty part on its own lines. */
export function describeReady(ready: Ready, format?: EntryFormatter): string {
  const { softState, hardState, readStates, entries, snapshot, committedEntries, messages } = ready;
  let text = '';
  if (softState !== undefined) text += `${describeSoftState(softState)}\n`;
  if (hardState !== undefined) text += `HardState ${describeHardState(hardState)}\n`;
  if (readStates.length > 0) text += `ReadStates [${readStates.map(describeReadState).join(' ')}]\n`;
  if (entries.length > 0) text += `Entries:\n${describeEntries(entries, format)}`;
  if (snapshot !== undefined) text += `Snapshot ${describeSnapshot(snapshot)}\n`;
  if (committedEntries.length > 0) text += `CommittedEntries:\n${describeEntries(committedEntries, format)}`;
  if (messages.length > 0) {
    text += `Messages:\n${messages.map((message) => `${describeMessage(message, format)}\n`).join('')}`;
  }
  return text === '' ? '<empty Ready>' : `Ready MustSync=${ready.mustSync}:\n${text}`;
}

function describeReadState({ index, requestContext }: ReadState): string {
  return `{${index} [${requestContext.join(' ')}]}`;
}

function describeTarget(id: NodeId): string {
  switch (id) {
    case NONE:
      return 'None';
    case LOCAL_APPEND_THREAD:
      return 'AppendThread';
    case LOCAL_APPLY_THREAD:
      return 'ApplyThread';
    default:
      return id.toString(16);
  }
}

function quote(data: Uint8Array): string {
  return JSON.stringify(new TextDecoder().decode(data));
}

/** One line in etcd's log format, for example "voters=(1 2 3)&&(1) learners=(4) autoleave". */
export function describeConfig(config: TrackerConfig): string {
  return [
    `voters=${config.voters}`,
    config.learners.size > 0 ? ` learners=${config.learners}` : '',
    config.learnersNext.size > 0 ? ` learners_next=${config.learnersNext}` : '',
    config.autoLeave ? ' autoleave' : '',
  ].join('');
}

export function describeProgressMap(progress: ProgressMap): string {
  return [...progress].map(([id, member]) => `${id}: ${member}\n`).join('');
}
