/* Types do not exist at run time: `npm run typecheck` fails here when a part stops exporting a released one. */
export type {
  BridgeState,
  Broker,
  BrokerAddresses,
  BrokerConfig,
  BrokerDeps,
  BrokerLimits,
} from '../../broker/index.ts';
export type { ConsoleConfig } from '../../dashboards/index.ts';
export type {
  DryReading,
  Fleet,
  FleetDeps,
  RunSimOptions,
  Scenario,
  ScenarioInput,
  ScoreOptions,
  Summary,
  Truth,
} from '../../device-sim/index.ts';
export type { RunShimOptions, Shim, ShimConfig } from '../../firmware-shim/index.ts';
export type { GatewayConfig } from '../../gateway/index.ts';
export type { StoreService } from '../../store/index.ts';
