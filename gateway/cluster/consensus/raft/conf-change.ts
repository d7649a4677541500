import type { ConfChange, ConfChangeV2, ConfState, NodeId } from './types.ts';

export type AnyConfChange = ConfChange | ConfChangeV2;

export function asConfChangeV2(change: AnyConfChange): ConfChangeV2 {
  if ('changes' in change) return change;
  return {
    transition: 'ConfChangeTransitionAuto',
    changes: [{ type: change.type, nodeId: change.nodeId }],
    context: change.context,
  };
}

/** An empty change, whatever its context, leaves a joint configuration. */
export function isLeaveJoint(change: ConfChangeV2): boolean {
  return change.transition === 'ConfChangeTransitionAuto' && change.changes.length === 0;
}

/** Whether the change uses a joint configuration, either on request or because it has several parts. */
export function isEnterJoint(change: ConfChangeV2): boolean {
  return change.transition !== 'ConfChangeTransitionAuto' || change.changes.length > 1;
}

export function isAutoLeave(change: ConfChangeV2): boolean {
  return change.transition !== 'ConfChangeTransitionJointExplicit';
}

/** Compares configurations, ignoring the order of ids. */
export function sameConfState(a: ConfState, b: ConfState): boolean {
  return (
    sameIds(a.voters, b.voters) &&
    sameIds(a.learners, b.learners) &&
    sameIds(a.votersOutgoing, b.votersOutgoing) &&
    sameIds(a.learnersNext, b.learnersNext) &&
    a.autoLeave === b.autoLeave
  );
}

function sameIds(a: readonly NodeId[], b: readonly NodeId[]): boolean {
  return a.length === b.length && a.every((id) => b.includes(id));
}
