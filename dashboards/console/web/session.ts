import { api, fetchSession, type Session } from './api.ts';
import { Store, useStore } from './store.ts';
import { chosenUnits } from './units.ts';

const RETRY_MS = 2_000;
const session = new Store<Session | undefined>(undefined);

export function loadSession(): void {
  const units = api<object>('/api/account/units').then((chosen) => Object.assign(chosenUnits, chosen));
  Promise.all([fetchSession(), units]).then(
    ([value]) => session.set(value),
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

/** Whether to show switches, and the buttons that acknowledge or silence an alert. */
export function useMayOperate(): boolean {
  return ['operator', 'staff'].includes(useSession()?.role ?? '');
}

/** Whether the user is limited to some devices, and so cannot read what covers the whole site. */
export function useIsScoped(): boolean {
  return useSession()?.scope !== undefined;
}
