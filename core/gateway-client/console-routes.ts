/**
 * The gateway routes that the console may use for a user. The console forwards nothing else, and gateways accept nothing else from
 * it, so even a console that was taken over reaches no backup, site key, signature, user account or cluster membership.
 * `act` is the audit entry that the gateway writes first; the other changes write their own.
 */
const CONSOLE_ROUTES: readonly { route: RegExp; act?: string }[] = [
  { route: /^GET \/(status|time|shards|dead-letters|gaps|device-labels|artifacts|rollouts|jobs|query)$/ },
  { route: /^GET \/(devices|alerts|v1\/fleet)(\/.*)?$/ },
  { route: /^GET \/v1\/(admin\/site|coordination\/(status|range|ledger))$/ },
  { route: /^POST \/decode$/ },
  { route: /^(POST|DELETE) \/alerts\/rules(\/[^/]+(\/(silence|test))?)?$/ },
  { route: /^(POST|DELETE) \/devices\/[^/]+\/[^/]+(\/(rotate|call|label|shadow|shadow\/settle))?$/ },
  { route: /^POST \/dead-letters\/replay$/, act: 'dead-letter.replay' },
  { route: /^POST \/dead-letters\/discard$/, act: 'dead-letter.discard' },
  { route: /^POST \/gaps\/acknowledge$/, act: 'gap.ack' },
  { route: /^POST \/shards\/weights\/[^/]+$/, act: 'fleet.shards.weight' },
  { route: /^POST \/rollouts\/[^/]+\/halt$/, act: 'rollout.halt' },
  { route: /^POST \/rollouts\/[^/]+\/resume$/, act: 'rollout.resume' },
  { route: /^POST \/jobs\/[^/]+\/run$/, act: 'job.run' },
];

/** `path`: a URL's path or a route's pattern. Undefined if the console may not use it. */
export function consoleRoute(method: string, path: string): { act?: string } | undefined {
  const request = `${method} ${path.replace(/\/$/, '')}`;
  return CONSOLE_ROUTES.find(({ route }) => route.test(request));
}
