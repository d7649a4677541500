import { fetchSession, type Session } from './api.ts';
import { Store, useStore } from './store.ts';

const RETRY_MS = 2_000;
const session = new Store<Session | undefined>(undefined);

export function loadSession(): void {
  fetchSession().then(
    (value) => session.set(value),
    () => setTimeout(loadSession, RETRY_MS),
  );
}

/** Undefined until it has loaded. */
export function useSession(): Session | undefined {
  return useStore(session);
}

/** Whether to show controls that change something. The server checks the role again. */
export function useIsOperator(): boolean {
  return useSession()?.role === 'operator';
}
