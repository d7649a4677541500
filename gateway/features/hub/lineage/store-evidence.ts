import { HOUR_MS, waitAtMost } from '../../../../core/base/time/index.ts';
import { outputOf } from '../../../../core/clients/store-client/index.ts';
import { Archive } from '../../../archive/archive.ts';
import type { Needs } from '../../../wiring/index.ts';
import type { Member } from '../members.ts';
import type { Evidence } from './claims.ts';

const QUERY_TIMEOUT_MS = 5_000;

/** Checks a connecting site's past in the hub's store: whether readings may already exist under its name. */
export async function evidenceOf(site: Needs<'deps'>, member: Member): Promise<Evidence> {
  // The hub may have no record of an enrolment's history although the site has long been sending, so the enrolment's age decides.
  const isNew = Math.abs(site.clock.wallMs() - (member.connectedMs ?? 0)) < HOUR_MS;
  // Earlier readings may exist under the site's name if its invitation replaced another one, or if the hub uses an external store, which a
  // previous hub may have written to. In both cases only a query can tell.
  const mayHavePast = !!member.replaces || (isNew && !outputOf(site.config.store).isEmbedded);
  const hasPast = mayHavePast && (await ask(site, (all) => all.devices(member.name)))?.length !== 0;
  return { isNew, hasPast };
}

type Given = Needs<'deps'>;

/** Undefined if the store does not answer. */
async function ask<T>({ config, deps, clock }: Given, query: (archive: Archive) => Promise<T>): Promise<T | undefined> {
  if (outputOf(config.store).language === undefined) return undefined;
  const archive = new Archive(config.store, deps);
  let answer: T | undefined;
  const asking = query(archive).then((given) => (answer = given));
  await waitAtMost(
    clock,
    QUERY_TIMEOUT_MS,
    asking.finally(() => archive.close()),
  ).catch(() => {});
  return answer;
}
