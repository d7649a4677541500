/** How the demo's cooling automation of release 0.3.0 differs from today's. Such an automation counts as unchanged by the user. */
export const FIRST_COOLING = { label: undefined, until: undefined, hysteresis: 2 };
