import { MESH_ROOT, parseMeshTopic, type TopicKind } from '../../core/protocol/index.ts';

const INGESTED_KINDS: ReadonlySet<TopicKind> = new Set(['state', 'backfill', 'gap', 'linkgap', 'removed']);

/**
 * A gateway's subscription `$shard/{n}/mesh/v1/#` is indexed and advertised as `$shard/{n}/$unfed`. That filter matches the
 * shard's messages that gateways cannot fetch from the journal feed: non-ingested topics, and readings journalled in
 * format 1.
 */
export const UNFED = '$unfed';

/** Malformed mesh topics are ingested too, so that a gateway rejects and counts their messages. */
export function isIngestedMeshTopic(topic: string): boolean {
  if (!topic.startsWith(`${MESH_ROOT}/`)) return false;
  const kind = parseMeshTopic(topic)?.kind;
  return kind === undefined || INGESTED_KINDS.has(kind);
}
