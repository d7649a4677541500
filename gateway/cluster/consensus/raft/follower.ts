import { hup } from './election.ts';
import type { RaftFault } from './errors.ts';
import type { Raft } from './raft.ts';
import { handleAppend, handleHeartbeat, handleSnapshot } from './receive.ts';
import { type Message, NONE } from './types.ts';

export function stepFollower(raft: Raft, message: Message): RaftFault | undefined {
  switch (message.type) {
    case 'MsgProp':
      if (raft.lead === NONE || raft.config.disableProposalForwarding) {
        raft.onLog?.('info', `${raft.id} drops a proposal at term ${raft.term}: it may hand it to no leader`);
        return 'proposalDropped';
      }
      handToLeader(raft, message);
      return undefined;
    case 'MsgApp':
      hearFromLeader(raft, message);
      handleAppend(raft, message);
      return undefined;
    case 'MsgHeartbeat':
      hearFromLeader(raft, message);
      handleHeartbeat(raft, message);
      return undefined;
    case 'MsgSnap':
      hearFromLeader(raft, message);
      handleSnapshot(raft, message);
      return undefined;
    case 'MsgTransferLeader':
    case 'MsgReadIndex':
      if (raft.lead === NONE) raft.onLog?.('info', `${raft.id} drops ${message.type} at term ${raft.term}: no leader`);
      else handToLeader(raft, message);
      return undefined;
    case 'MsgReadIndexResp':
      raft.readStates.push({ index: message.index, requestContext: message.context ?? new Uint8Array(0) });
      return undefined;
    case 'MsgForgetLeader':
      forgetLeader(raft);
      return undefined;
    case 'MsgTimeoutNow':
      raft.onLog?.('info', `${raft.id} starts an election since ${message.from} hands over its leadership`);
      // Always skip the pre-vote: the leader has made sure that we can win.
      hup(raft, 'CampaignTransfer');
      return undefined;
    default:
      return undefined;
  }
}

function hearFromLeader(raft: Raft, message: Message): void {
  raft.electionElapsed = 0;
  raft.lead = message.from;
}

/** Forwards a copy, since the caller may still use the message. */
function handToLeader(raft: Raft, message: Message): void {
  raft.send({ ...message, to: raft.lead });
}

/** Forgets the current leader, except with lease-based reads, which need followers to vote for no other during the whole lease. */
function forgetLeader(raft: Raft): void {
  if (raft.config.readOnlyOption === 'ReadOnlyLeaseBased') {
    raft.onLog?.('error', `${raft.id} does not forget its leader, since reads are lease based`);
    return;
  }
  if (raft.lead === NONE) return;
  raft.onLog?.('info', `${raft.id} forgets leader ${raft.lead} at term ${raft.term}`);
  raft.lead = NONE;
}
