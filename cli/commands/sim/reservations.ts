import { Session } from '../../../core/coordination/session.ts';
import { DEPS, openSite } from '../../clients/site.ts';

/** Resolves with false if a running simulator has reserved the name. */
export type Reserve = (name: string) => Promise<boolean>;

/**
 * Lets `run` reserve names under a lease in the site's KV store, so that simulators that start together choose different ones. Every
 * name is granted if the store is unavailable, since a fleet must also run while the gateways are down.
 */
export async function withReservations<T>(data: string, run: (reserve: Reserve) => Promise<T>): Promise<T> {
  let session: Promise<Session> | undefined;
  const reserve = async (key: string): Promise<boolean> => {
    session ??= Session.open(openSite({ data, json: false }).coordinator, DEPS);
    const { coordinator, leaseId } = await session;
    const { succeeded } = await coordinator.transaction({
      compare: [{ key, target: 'version', op: '=', value: 0 }],
      success: [{ op: 'put', key, value: '', leaseId }],
      failure: [],
    });
    return succeeded;
  };
  try {
    return await run((name) => reserve(`lattice-sim/${name}`).catch(() => true));
  } finally {
    const opened = await session?.catch(() => undefined);
    await opened?.close();
    await opened?.coordinator.close();
  }
}
