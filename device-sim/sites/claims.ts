import { decodeAdmission, encodeClaim, RUN_BYTES } from '../../core/hub/claim.ts';
import type { HubClient } from '../../core/hub/client.ts';
import { SECTION } from '../../core/hub/sections.ts';

type Client = Pick<HubClient, 'send'>;

/** Adds the claim with which each request to a hub begins. A simulated site is never restored, so it keeps its position in memory. */
export function withClaims(client: Client, installation: string, intervalMs: number): Client {
  const run = '00'.repeat(RUN_BYTES);
  const identity = { installation, gaps: [], hasExternalStore: false, place: 'sim', lock: 'sim', intervalMs };
  let [position, isAdmitted] = [0, false];
  const send: Client['send'] = async (sections) => {
    const body = encodeClaim({ run, position, ...(!isAdmitted && { ...identity, sitePosition: position }) });
    isAdmitted = false;
    const [ack, ...results] = await client.send([{ kind: SECTION.claim, body }, ...sections]);
    if (!(ack instanceof Uint8Array)) throw ack;
    [position, isAdmitted] = [decodeAdmission(ack).position, true];
    return results;
  };
  return {
    async send(sections) {
      // The hub reads no data from a request with a full claim.
      if (!isAdmitted) await send([]);
      return send(sections);
    },
  };
}
