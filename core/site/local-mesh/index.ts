export {
  BUILT_IN_USERS,
  type BuiltInUsers,
  builtInUsersSchema,
  credentialsOf,
  saveBuiltInUser,
  updateBuiltInUser,
  withLaterUsers,
} from './built-in-users.ts';
export { certificateRenewer } from './certificates.ts';
export { accountsOf, brokerUrlsOf, configFile, meshConfigs, shimConfig, tlsOf, writeConfig } from './configs.ts';
export { COORDINATOR_DRIVERS, COORDINATORS, type CoordinatorDriver, coordinatorIn } from './coordinators.ts';
export { DEMO_HISTORY_MARK, demoCreatedMs } from './demo-history.ts';
export {
  apiUrls,
  brokerAddresses,
  commandBrokerUrl,
  consoleOrigin,
  deviceBrokerUrls,
  type Endpoints,
  endpointsSchema,
  hasCertificates,
  loadEndpoints,
  saveEndpoints,
  trustEndpoints,
  webSocketUrls,
} from './endpoints.ts';
export { EndpointsFile } from './endpoints-file.ts';
export { runsEmbeddedStore, siteEngines } from './engines.ts';
export {
  assertKeyNotReplaced,
  keyStateOf,
  type MeshKeys,
  mergedKeys,
  meshKeysOf,
  meshKeysSchema,
  rekeyTrial,
  rotatedKeys,
  updateKeys,
  withoutGrace,
} from './key-rotation.ts';
export { type MeshChoice, type MeshLayout, networkOf, planMesh, portsOf, SITE } from './layout.ts';
export { endpointsOf } from './layout-endpoints.ts';
export { LAYOUT_VERSION, repairMeshFiles, repairSettings, versionsOf } from './mirrors.ts';
export { LOOPBACK, type Machine, type MeshNetwork, type NetworkChoice, thisMachine } from './network.ts';
export { checkPorts, isPortFree } from './ports.ts';
export {
  DEFAULT_COUNTS,
  hasCounts,
  type MeshCounts,
  readCounts,
  saveCounts,
  settleCounts,
  type WantedCounts,
} from './saved-counts.ts';
export {
  etcdPrefixOf,
  readEngines,
  type SavedEngines,
  type StoreChoice,
  savedEnginesSchema,
  saveEngines,
  storeChoiceSchema,
  withNewNamespace,
  zooKeeperPathOf,
} from './saved-engines.ts';
export { saveNetwork, settleNetwork } from './saved-network.ts';
export {
  checkSiteName,
  loadSecrets,
  loginLink,
  type MeshSecrets,
  RESTORE_FOLDER,
  readSecrets,
  readSiteName,
  saveSecrets,
  secretsPath,
  secretsSchema,
  secretsVersion,
  siteDirOf,
} from './secrets.ts';
export {
  listenHostOf,
  loadSettings,
  merged,
  type ProcessConfig,
  type ProcessKind,
  readSettings,
  type SettingsFile,
  tlsSettingsOf,
  withSettings,
} from './settings.ts';
export { remoteEndpoints, type SiteDescription, siteDescriptionSchema } from './site-description.ts';
export { guardSpace, keepBytesOf, type SpaceGuard } from './space.ts';
export { type StoreEndpoint, storeEndpointOf, storeTitle } from './store-endpoint.ts';
export { acknowledgedStoreGap, acknowledgeStoreGap, readStoreGap, reportStoreGap } from './store-gap.ts';
