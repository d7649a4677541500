import type { Identity } from '../../core/auth/index.ts';
import { meshTopic } from '../../core/protocol/index.ts';
import { WRITE_DELAYS_MS } from '../config/ingest.ts';
import { FastPath, type FastPathOptions } from '../mqtt/fast-path/fast-path.ts';
import { HOLD_MS, Ingress, ShareDispatch } from '../mqtt/server/index.ts';
import type { BatchMessage, ShareTarget, VolatileMessage } from '../persistence/state/index.ts';
import type { Feed } from './feed.ts';
import type { Links } from './links.ts';
import type { BrokerContext } from './part.ts';

/** Creates the general PUBLISH handler (`ingress`) and, unless it is disabled, the fast path. */
export function createPublishPaths(
  { config, brokerId, site, store, messageRouter, counters, clock, log, stopped }: BrokerContext,
  { port, federation, shares }: Links,
  { recorder, promptSync, relay, inputs, observer, held }: Feed,
  onCommand: (identity: Identity, payload: Buffer) => void,
): { ingress: Ingress; hotPath: FastPath | undefined } {
  const dispatch = new ShareDispatch({ store, router: shares, counters, log, clock, stopped });
  messageRouter.onOrphaned = (message, filter) => dispatch.orphaned(message, filter);
  messageRouter.onDetached = (session, isPersistent) => dispatch.memberGone(session, isPersistent);
  const shared = { site, store, messageRouter, counters, clock, recorder, inputs, observer, shares, held };
  const forwarding = {
    onVolatile: (message: VolatileMessage, targets?: readonly ShareTarget[]) => port.emitVolatile(message, targets),
    mustFollow: (topic: string) => federation.mustFollow(topic),
    isWantedElsewhere: (topic: string) => federation.isWanted(topic),
  };
  const isWanted = ({ retain, shares: targets, topic }: Pick<BatchMessage, 'retain' | 'shares' | 'topic'>): boolean =>
    retain || targets !== undefined || federation.isWanted(topic);
  store.onPublished = (position, record) => {
    const messages = record.kind === 'batch' ? record.messages : [record];
    if (messages.some(isWanted)) port.noteWanted(position);
    if (record.kind === 'publish' && !record.retain && record.receipt === undefined)
      port.noteUnfed(record.topic, position);
    for (const { qos, topic } of messages) if (qos === 0) port.emitJournalledVolatile(topic, position);
  };
  const options: FastPathOptions = {
    ...shared,
    ...forwarding,
    delaysMs: WRITE_DELAYS_MS[config.wear],
    promptSync,
    onStream: (messages) => federation.preview?.(messages),
    isAwaitedElsewhere: (topic) => federation.isAwaited?.(topic) === true,
    commandTopic: meshTopic(site, brokerId, 'cmd'),
    onWanted: (position) => port.noteWanted(position),
    onUnfed: (topic, position) => port.noteUnfed(topic, position),
    onRefused: (error) => ingress.noteRefusal(error),
    holdMs: HOLD_MS,
  };
  const sharedSync = config.hotPath ? new FastPath(options) : undefined;
  const { limits } = config;
  const ingress = new Ingress({ ...shared, ...forwarding, feed: relay, brokerId, log, limits, onCommand, sharedSync });
  return { ingress, hotPath: sharedSync };
}
