export {
  type ActiveAlert,
  ALERT_CONDITIONS,
  ALERT_HISTORY_MAX,
  ALERT_TOPIC_PREFIX,
  type AlertDeliveries,
  type AlertDestination,
  type AlertEvent,
  type AlertNotification,
  type AlertRule,
  type AlertRuleRequest,
  type AlertSilenceRequest,
  type AlertsStatus,
  type AlertsView,
  type AlertTestResult,
  alertNameSchema,
  alertRuleRequestSchema,
  alertSilenceRequestSchema,
} from './alerts/alert-rules.ts';
export { type Alert, alertSchema } from './alerts/anomaly.ts';
export { anyJson } from './any-json.ts';
export {
  DECLARED_METRICS_MAX,
  type DeviceMeta,
  deviceMetaSchema,
  type PollState,
  SIMULATED_BOOT,
  SIMULATOR,
} from './device-meta.ts';
export { type DeadLetter, deadLetter, deadLetterSchema } from './devices/dead-letter.ts';
export { type CountedIssue, countedIssueSchema, type Decoded, decodedSchema } from './devices/decoded.ts';
export { type DeviceAccess, deviceAccessSchema } from './devices/device-access.ts';
export {
  type DeviceCommand,
  type DeviceReply,
  deviceCommandSchema,
  deviceReplySchema,
} from './devices/device-command.ts';
export {
  ATTRIBUTES_MAX,
  attributeKeySchema,
  type DeviceLabel,
  type DeviceLabels,
  type DeviceSettings,
  deviceLabelSchema,
  deviceLabelsSchema,
  deviceSettingsSchema,
  lineOfText,
  looksLikeSecret,
  RESERVED_KEYS,
  secretAttributes,
  secretText,
  whereQuerySchema,
  whereSchema,
  withoutSecrets,
} from './devices/device-labels.ts';
export { deviceKey, deviceName } from './devices/device-names.ts';
export { issuesWithRanges, physicalRange, rolesOf } from './devices/field-kinds.ts';
export {
  DISCOVERY_FORMS,
  type DiscoveryForm,
  discoveryFilters,
  discoveryMessages,
  discoveryTopicLike,
  entityAvailabilityTopic,
  entityDeviceFinder,
  entityStateTopic,
  HOME_ASSISTANT_STATUS_TOPIC,
} from './devices/home-assistant.ts';
export { KEY_OFFER_TOPIC, type KeyOffer, keyOfferSchema, releaseKeyStatement } from './devices/key-offer.ts';
export {
  isCorrecting,
  isRescaled,
  METRIC_OPTIONS,
  type MetricChange,
  type MetricOption,
  type MetricSetting,
  metricSettingSchema,
} from './devices/metric-settings.ts';
export {
  counterKindOf,
  guessedKindOf,
  isNumberKind,
  isRising,
  NUMBER_KINDS,
  type NumberKind,
  statedKindOf,
} from './devices/number-kinds.ts';
export {
  type Attributes,
  DEVICE_STATES,
  type DeviceFacts,
  factOf,
  matchesWhere,
  parseTerm,
  splitTerms,
} from './devices/selector.ts';
export { type ClockEra, clockEraSchema, nextEraTag, previousEraTag } from './feed/clock-era.ts';
export {
  AWAITED_PER_SECOND,
  decodeFeedRequest,
  decodeFeedResponse,
  encodeFeedRequest,
  encodeFeedResponse,
  FEED_REQUEST_TOPIC,
  FEED_RESPONSE_TOPIC,
  FEED_WAIT_MS_MAX,
  type FeedAdvance,
  type FeedCursor,
  type FeedRequest,
  type FeedResponse,
  type FeedResult,
  type FeedShardState,
  feedCursorSchema,
  feedRequestSchema,
  type InputsQuery,
} from './feed/feed.ts';
export { type FeedMessage, FeedMessages } from './feed/feed-messages.ts';
export { type Gap, gapSchema, type MemoryLoss, memoryLossSchema } from './feed/gap.ts';
export {
  appendRuns,
  extendLineage,
  isForked,
  type Lineage,
  lineageSchema,
  type Runs,
  runBefore,
  tipOf,
} from './feed/lineage.ts';
export { type LinkGap, linkGapSchema } from './feed/link-gap.ts';
export { fnv1a } from './fnv1a.ts';
export { locationKey } from './locations.ts';
export { isMetricName, isNumericMetric, METRICS, type Metric, type MetricName, metricIn, metricOf } from './metrics.ts';
export {
  type BrokerCommand,
  type BrokerReply,
  brokerCommandSchema,
  brokerReplySchema,
  type SessionsLeft,
} from './mqtt/broker-command.ts';
export {
  BROKER_URLS_MAX,
  BROKERS_LISTED_MAX,
  BROKERS_TOPIC,
  type BrokerEntry,
  type BrokerList,
  brokerListSchema,
  parseBrokerList,
} from './mqtt/broker-list.ts';
export { brokerUrlSchema } from './mqtt/broker-url.ts';
export { FIRST_RECEIVED, ReceiveTimeProperty, UNDATED } from './mqtt/first-received.ts';
export { parseShareFilter } from './mqtt/share-filter.ts';
export {
  isStreamFilter,
  isStreamTopic,
  isVia,
  MISSED_TOPIC,
  type Missed,
  originalTopic,
  STREAM_ROOT,
  type StreamVia,
  streamedDevices,
  streamSources,
  streamTopic,
} from './mqtt/stream.ts';
export {
  type BrokerFindings,
  brokerFindingsSchema,
  type DeviceRejections,
  deviceRejectionsSchema,
  INSPECT_TOPICS_MAX,
  type Inquiry,
  inquirySchema,
  type Rejection,
  rejectionSchema,
  type Sighting,
  sightingSchema,
  TRACE_LIMITS,
  type TracedMessage,
  type TraceHop,
  type TraceView,
  traceHopSchema,
  traceRequestSchema,
  traceViewSchema,
} from './mqtt/trace.ts';
export { UserProperty } from './mqtt/user-property.ts';
export { matchesPattern } from './name-pattern.ts';
export {
  BRIDGED_NAMES_ACCOUNT,
  type BridgedName,
  LOCAL_SOURCE,
  plainAccount,
  prefixedName,
  REMOTE_BRIDGE,
  separateName,
  sourceName,
  sourceOfAccount,
} from './payload/bridged.ts';
export { countWork, spend, WORK_PER_MS } from './payload/budget.ts';
export { collectdFields, fromCollectd, parseTimedValues } from './payload/collectd.ts';
export { DECLARE_KEY, type Declared, withIssues } from './payload/declared.ts';
export { type DecodeOptions, decodeMessage, offDelayTopic } from './payload/decode.ts';
export { addIssue } from './payload/fields.ts';
export { declarationOf, declaring } from './payload/flat.ts';
export { isHumidity, isMarkerNumber, isProbeMarker, limitHumidity, rescalesMarker } from './payload/markers.ts';
export { foldNamedValues, isHeaderKey, isValueKey, keyedById, mergeIssues } from './payload/named-values.ts';
export { deviceId, fieldName, isFieldName } from './payload/names.ts';
export { isUnixMs, sampleTime } from './payload/normalise.ts';
export { decodeState } from './payload/own-topics.ts';
export { parsePairs } from './payload/pairs.ts';
export { parsePayload, payloadText } from './payload/parse.ts';
export { columnsOfHeader, excerptOf, type LineFormat, parsePrinted } from './payload/printed.ts';
export { isListed, splitSamples } from './payload/samples.ts';
export { encodeSenml, type ReadingJson } from './payload/senml.ts';
export { senmlSamples } from './payload/senml-records.ts';
export { readStatedUnits } from './payload/stated-units.ts';
export { isTimeZone, parseTimestamp, timeKeysOf, timeOf, zonedToUtcMs } from './payload/timestamps.ts';
export {
  type Basis,
  type DeviceUpdate,
  type FieldIssue,
  type FieldRole,
  type InputDecoder,
  type InputMessage,
  type NormalReading,
  type Observation,
  PAYLOAD_LIMITS,
  type PayloadRules,
  type StatedTime,
  type TimeSettler,
} from './payload/types.ts';
export {
  type Converter,
  convertBetween,
  converterOf,
  convertUnit,
  isConvertible,
  isUnit,
  standardUnit,
} from './payload/units.ts';
export { parseValue } from './payload/values.ts';
export { fromStation, isStationUpload, stationReading } from './payload/weather.ts';
export {
  isDerived,
  isRawField,
  isView,
  MEASUREMENTS,
  type Point,
  ReadingPoint,
  rawFieldOf,
  type StampedReading,
  shardOfReading,
  storedMetrics,
  textField,
  VIEWS,
} from './points.ts';
export {
  assertPayloadSize,
  checkStamp,
  encodeReading,
  identityOf,
  isSeq,
  type MetricValue,
  parseReading,
  READING_LIMITS,
  type Reading,
  type StatedValues,
  TIME_QUALITIES,
  type TimeQuality,
  type Values,
  valuesOf,
} from './reading.ts';
export {
  ROLLUP_BUCKET_MS,
  ROLLUP_LEVELS,
  ROLLUP_PARTS,
  type RollupLevel,
  type RollupPart,
  rollupField,
} from './rollups.ts';
export { isSameText, storedName, unicodeForms } from './same-text.ts';
export {
  difference,
  isObject,
  isSame,
  isShadowKind,
  type Json,
  mergePatch,
  parseShadowRequest,
  type ShadowConflict,
  type ShadowDocument,
  type ShadowKind,
  type ShadowRequest,
  type ShadowState,
  shadowDeltaSchema,
  shadowDocumentSchema,
  shadowJson,
} from './shadow/index.ts';
export { FENCE_HEADER, type FencingToken, formatFence, parseFence } from './shards/fence.ts';
export { rendezvousOrder, rendezvousPick, type Weights } from './shards/rendezvous.ts';
export {
  decodeShardMap,
  encodeShardMap,
  roleIn,
  type ShardEntry,
  type ShardMap,
  type ShardRole,
  type ShardsView,
  type ShardWeight,
  shardMapSchema,
  shardsViewSchema,
} from './shards/shard-map.ts';
export { SHARD_WEIGHT_MAX } from './shards/shard-weight.ts';
export { parseShardTopic, SHARD_COUNT, shardOf, shardOfTopic, shardPreference, shardTopic } from './shards/shards.ts';
export { type ClockMemberStatus, type ClockStatus, clockStatusSchema } from './status/clock-status.ts';
export type { ConsensusStatus } from './status/consensus-status.ts';
export {
  type DeliveryCounts,
  type DeliveryGap,
  type DeliveryStatus,
  type DeviceOutcome,
  deliveryGapSchema,
  deviceOutcomeSchema,
  type MeshDelivery,
  meshDelivery,
  type OriginDelivery,
  sumDelivery,
} from './status/delivery.ts';
export {
  accountSchema,
  type GatewayStatus,
  gatewayStatusSchema,
  isDeviceProblem,
  meshAccount,
  type ReadingAccount,
  type ShardAccount,
  type ShardsStatus,
  sumAccounts,
} from './status/gateway-status.ts';
export {
  type BridgeState,
  type BrokerHealth,
  brokerHealthSchema,
  type GatewayHealth,
  gatewayHealthSchema,
  HEALTH_INTERVAL_MS,
  type Health,
  healthSchema,
  type IntakeState,
  type LinkState,
  linkStateSchema,
  type StreamState,
  streamStateSchema,
} from './status/health.ts';
export { cachedHealth } from './status/health-cache.ts';
export { HealthRetention } from './status/health-retention.ts';
export { type JobRecord, type JobsView, jobRecordSchema, jobsViewSchema } from './status/jobs.ts';
export { type MembershipStatus, memberStateSchema } from './status/membership-status.ts';
export type { StateStatus } from './status/state-status.ts';
export type { TimeReferenceStatus } from './status/time-reference.ts';
export { type TimeTarget, timeTargetSchema } from './status/time-target.ts';
export { storedValues } from './stored-values.ts';
export {
  filterCovers,
  filterMatches,
  isMeshName,
  isProbe,
  MESH_ROOT,
  type MeshTopic,
  meshFilter,
  meshTopic,
  PROBE_DEVICE_PREFIX,
  parseMeshTopic,
  parseMetricTopic,
  sourceOfTopic,
  TOPIC_KINDS,
  type TopicKind,
} from './topics.ts';
export { isUnitSymbol, unitInName } from './unit-names.ts';
export { PROTOCOL_HEADER, PROTOCOL_VERSION, versionMismatch } from './versions.ts';
export {
  type ClockFault,
  type ClockRow,
  clockFaults,
  clockRows,
  isMaster,
  masterOf,
  type NamedClock,
} from './wording/clock-table.ts';
export { gapText } from './wording/delivery-text.ts';
export { metricLabel, statesOfClass, stateWord, valueWord } from './wording/words.ts';
