import { LatticeError } from '../../core/base/errors/index.ts';
import { HOUR_MS, systemClock } from '../../core/base/time/index.ts';
import { HttpClient, outputOf, readStoreDamage } from '../../core/clients/store-client/index.ts';
import type { Endpoints } from '../../core/site/local-mesh/index.ts';

const READ_TIMEOUT_MS = 5_000;
/** Accepting a loss rewrites the damaged file, which may be large. */
const ACCEPT_TIMEOUT_MS = HOUR_MS;

export async function storeDamage(endpoints: Endpoints): Promise<string[]> {
  return (await eachStore(endpoints, READ_TIMEOUT_MS, (http) => readStoreDamage(http))).flat();
}

/** Accepts the data loss at every store that reports one. Rejects with STORE_REFUSED, STORE_UNREACHABLE. */
export async function acceptStoreDamage(endpoints: Endpoints): Promise<void> {
  const found = await eachStore(endpoints, READ_TIMEOUT_MS, (http) => readStoreDamage(http));
  await eachStore(endpoints, ACCEPT_TIMEOUT_MS, async (http, at) => {
    if (found[at]?.length === 0) return;
    const { status, body } = await http.send({ method: 'POST', path: '/store/damage/accept' });
    if (status !== 200) throw new LatticeError('STORE_REFUSED', `A store returned HTTP ${status}: ${body.trim()}`);
  });
}

export function eachStore<T>(
  {
    store,
    stores = [store],
    username,
    password,
  }: Omit<Endpoints, 'stores'> & { stores?: { url: string }[] | undefined },
  timeoutMs: number,
  work: (http: HttpClient, at: number) => Promise<T>,
): Promise<T[]> {
  return Promise.all(
    (outputOf(store).isEmbedded ? stores : []).map(({ url }, at) => {
      const http = new HttpClient({ url, username, password, timeoutMs }, { clock: systemClock });
      return work(http, at).finally(() => http.close());
    }),
  );
}
