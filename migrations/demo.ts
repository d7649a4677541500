const STALE = { staleMs: 900_000 };

/** How the demo's cooling automation of releases 0.3.0 and 0.7.0 differs from today's. Such an automation counts as unchanged by the user. */
export const EARLIER_COOLINGS = [{ ...STALE, label: undefined, until: undefined, hysteresis: 2 }, STALE];
