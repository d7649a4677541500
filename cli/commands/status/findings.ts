import { count } from '../../../core/command/output.ts';
import { clockFaults, isDeviceProblem } from '../../../core/protocol/index.ts';
import type { MeshStatus } from './status.ts';

type Parts = Pick<MeshStatus, 'brokers' | 'gateways' | 'storeProblems' | 'floatingFault'>;

export function problemsOf({ brokers, gateways, storeProblems = [], floatingFault }: Parts): string[] {
  const ofParts = [...brokers, ...gateways].flatMap(({ id, problems = [] }) =>
    problems.map(({ code, reason }) =>
      isDeviceProblem({ code }) ? `${reason} (${code}, on ${id})` : `${id} is unhealthy (${code}): ${reason}`,
    ),
  );
  const isDrained = brokers.length > 0 && brokers.every(({ isDraining }) => isDraining);
  const drained = `Every reachable broker is drained, so devices cannot connect: run \`lattice drain ${brokers[0]?.id} --undo\`.`;
  return [...ofParts, ...storeProblems, ...(isDrained ? [drained] : []), ...(floatingFault ? [floatingFault] : [])];
}

/** An outage is buffered and may end by itself; a wrong password or setting does not. */
function storeFindings({ name, fault }: { name: string; fault?: { code: string } | undefined }): string[] {
  if (fault?.code !== 'STORE_AUTH' && fault?.code !== 'STORE_MISCONFIGURED') return [];
  return [`${name} refuses writes (${fault.code}); readings for it are buffered until you fix the cause.`];
}

/** Faults that fail `status` although every process responds, each with the next step for the operator. */
export function findingsOf(mesh: Parts & Pick<MeshStatus, 'delivery'>): string[] {
  const { brokers, gateways, delivery } = mesh;
  const findings = [
    ...brokers.flatMap(({ id, journalFault }) =>
      journalFault === undefined ? [] : [`${id} cannot write its journal (${journalFault}); check its disk.`],
    ),
    ...problemsOf(mesh),
    ...gateways.flatMap(({ id, agreement }) =>
      agreement?.role === 'client' && agreement.reason !== undefined
        ? [`${id} cannot use its coordination engine (${agreement.driver}); changes to the site fail until it can.`]
        : [],
    ),
    ...new Set(gateways.flatMap(({ stores = [] }) => stores.flatMap(storeFindings))),
    ...clockFaults(gateways).flatMap(({ fault, text }) => (fault === 'wrong' ? [`${text}.`] : [])),
  ];
  if (delivery === undefined) return findings;
  const { origins, gaps, counts } = delivery;
  for (const { id } of brokers) {
    if (origins.some(({ broker, state }) => broker === id && state === 'up')) continue;
    findings.push(`No gateway can read the journal of ${id}; check its links.`);
  }
  for (const { broker, state, recovered } of origins) {
    if (state === 'lost' && recovered === false)
      findings.push(`The copies of the journal that ${broker} lost may be incomplete; start any broker that is down.`);
  }
  if (gaps.some(({ acknowledged }) => !acknowledged)) {
    findings.push('A loss is not acknowledged: see `lattice gap list`, then run `lattice gap ack --all`.');
  }
  const letters = gateways.reduce((sum, { deadLetters = 0 }) => sum + deadLetters, 0);
  if (counts.rejected > 0 && letters > 0) {
    findings.push(`Rejected readings await replay or discard: \`lattice dead-letter list\` has ${count(letters)}.`);
  }
  return findings;
}
