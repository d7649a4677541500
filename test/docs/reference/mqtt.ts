import type { z } from 'zod';
import { mayPublish, maySubscribe, TOPIC_BYTES_MAX } from '../../../broker/mqtt/auth/index.ts';
import { accountTopic } from '../../../core/auth/account-record.ts';
import { answerSchema, questionSchema } from '../../../core/device/clock-sync/mesh-time/follow/messages.ts';
import { alertNotificationSchema } from '../../../core/protocol/alerts/alert-rules.ts';
import { alertSchema } from '../../../core/protocol/alerts/anomaly.ts';
import { deviceMetaSchema } from '../../../core/protocol/device-meta.ts';
import { deadLetterSchema } from '../../../core/protocol/devices/dead-letter.ts';
import { decodedSchema } from '../../../core/protocol/devices/decoded.ts';
import { deviceAccessSchema } from '../../../core/protocol/devices/device-access.ts';
import { deviceCommandSchema, deviceReplySchema } from '../../../core/protocol/devices/device-command.ts';
import { HOME_ASSISTANT_STATUS_TOPIC } from '../../../core/protocol/devices/home-assistant.ts';
import { gapSchema } from '../../../core/protocol/feed/gap.ts';
import { linkGapSchema } from '../../../core/protocol/feed/link-gap.ts';
import { METRICS } from '../../../core/protocol/metrics.ts';
import { brokerCommandSchema, brokerReplySchema } from '../../../core/protocol/mqtt/broker-command.ts';
import { BROKERS_TOPIC, brokerListSchema } from '../../../core/protocol/mqtt/broker-list.ts';
import { packSchema } from '../../../core/protocol/payload/senml-records.ts';
import { PAYLOAD_LIMITS } from '../../../core/protocol/payload/types.ts';
import { headerSchema, READING_LIMITS } from '../../../core/protocol/reading.ts';
import { requestSchema, shadowDeltaSchema, shadowDocumentSchema } from '../../../core/protocol/shadow/document.ts';
import { SHARD_COUNT } from '../../../core/protocol/shards/shards.ts';
import { brokerHealthSchema, gatewayHealthSchema } from '../../../core/protocol/status/health.ts';
import { MESH_ROOT, meshTopic, TOPIC_KINDS, type TopicKind } from '../../../core/protocol/topics.ts';
import { code, linkTo, page, requireNone, table } from './page.ts';
import { fieldsOf, jsonSchemaOf, typeOf } from './schema.ts';

const { textLengthMax, payloadBytesMax } = READING_LIMITS;

const PAYLOADS = {
  Reading: [
    headerSchema,
    `For example \`{"ts":1763800000000,"boot":"k3f9","seq":17,"temperature":21.5}\`. \`ts\` is Unix time in ms, \`seq\` counts readings within one \`boot\`, and \`tq\` is the timestamp quality. Up to ${PAYLOAD_LIMITS.fieldsMax} other keys are [metrics](#sensor-metrics): a number, a boolean, a string of up to ${textLengthMax} characters, or \`null\` for unavailable. The payload limit is ${payloadBytesMax} bytes. [Other forms](../payloads.md) are accepted too.`,
  ],
  Decoded: [decodedSchema, 'At most two per second and device.'],
  'SenML pack': [
    packSchema,
    'A list of [RFC 8428](https://www.rfc-editor.org/rfc/rfc8428) records, with times in seconds. A record with `seq` or a different time starts a new reading; `boot` and `tq` apply until they are set again.',
  ],
  Metadata: [deviceMetaSchema, '`software` is the firmware version, and `area` is the room or location.'],
  Gap: [
    gapSchema,
    'The range is inclusive. `count` is set when only part of it is missing; `cause` is an [error code](errors.md).',
  ],
  'Device command': [
    deviceCommandSchema,
    'Retries reuse the `id`. The device must not start the call after `notAfter` (Unix ms).',
  ],
  'Device reply': [deviceReplySchema, 'Success or failure, with the `id` of the command.'],
  'Broker command': [brokerCommandSchema, 'Publish it on the broker that it addresses. Both methods are idempotent.'],
  'Broker reply': [brokerReplySchema, 'Drain progress or failure, with the `id` of the command.'],
  Alert: [
    alertSchema,
    '`metric` and `fromMs` identify the alert. `deviations` is the distance from `expected` in typical deviations; `by` is the gateway.',
  ],
  'Alert notification': [
    alertNotificationSchema,
    '`id` is the idempotency key. `device` is `site` for a group of `count` devices.',
  ],
  Access: [deviceAccessSchema, 'Passwords issued before `issuedSince` (Unix seconds) are rejected.'],
  'Dead letter': [deadLetterSchema, 'The [error code](errors.md), the original topic and the start of the payload.'],
  'Link gap': [linkGapSchema, 'Identifies the dropped messages and the cause.'],
  'Time request': [
    questionSchema,
    '`id` is unique per request, and `t1` is the send time on the monotonic clock of the device, in ms.',
  ],
  'Time response': [
    answerSchema,
    '`t2` and `t3` are the receive and send times in mesh time (Unix ms). `u` is the uncertainty in ms, or `null` while unsynchronized.',
  ],
  'Shadow request': [
    requestSchema,
    '`null` deletes a setting. With `version`, the update is conditional. Responses echo `clientToken`.',
  ],
  'Shadow document': [
    shadowDocumentSchema,
    'Timestamps are Unix seconds. `waiting` and `conflicts` list settings that were written without a quorum.',
  ],
  'Shadow delta': [shadowDeltaSchema, '`state` holds the settings to apply.'],
  'Broker list': [brokerListSchema, '`weight` is spare capacity, and `isSelf` marks the broker that sent the list.'],
  'Broker health': [brokerHealthSchema, 'Most fields correspond to the [broker metrics](metrics.md#broker).'],
  'Gateway health': [gatewayHealthSchema, 'Most fields correspond to the [gateway metrics](metrics.md#gateway).'],
} satisfies Record<string, [z.ZodType, string]>;

type Topic = [publisher: string, meaning: string, ...payloads: (keyof typeof PAYLOADS)[]];

const REJECTED: Topic = ['gateway', 'The request failed: `code` (an HTTP status), `message` and `timestamp`.'];
const ACCEPTED: Topic = ['gateway', 'The update succeeded. Holds the submitted part of the shadow.'];

const KINDS: Record<TopicKind, Topic> = {
  state: ['device', 'A current reading. QoS 1.', 'Reading'],
  backfill: ['device', 'A batch of buffered readings. QoS 1.', 'SenML pack'],
  decoded: ['gateway', 'A flat copy of a message that needed decoding, for live views. QoS 0.', 'Decoded'],
  availability: ['device', 'The text `online`, or `offline` as the last will. QoS 1, retained.'],
  meta: ['device', 'Describes the device. QoS 1, retained.', 'Metadata'],
  gap: [
    'device',
    'Declares readings that were dropped at a limit. A shim reports an uncounted loss as `{"cause":"SHIM_MEMORY_LOST","id":…,"fromMs":…}`. QoS 1.',
    'Gap',
  ],
  cmd: ['operator', 'An RPC request. QoS 1.', 'Device command', 'Broker command'],
  reply: ['device, broker', 'An RPC response. QoS 1 from a device, 0 from a broker.', 'Device reply', 'Broker reply'],
  health: [
    'broker, gateway',
    'A health report every 5 s. QoS 0, retained at least every 10 s.',
    'Broker health',
    'Gateway health',
  ],
  linkgap: ['broker', 'Messages for another broker were dropped. QoS 1.', 'Link gap'],
  alert: ['gateway', 'An anomaly started or ended. QoS 1.', 'Alert'],
  access: ['operator', 'Locks out earlier passwords of the device. Retained.', 'Access'],
  removed: ['operator', '`{}` after `lattice device remove`: gateways and consoles drop its live state. QoS 1.'],
  deadletter: ['broker, gateway', 'A message was rejected.', 'Dead letter'],
  time: ['device, gateway', 'Requests mesh time. Between gateways, an internal clock probe. QoS 0.', 'Time request'],
  now: ['gateway', 'Responds to `time`. QoS 0.', 'Time response'],
  sync: ['gateway', 'Internal CRDT replication between sites; `{device}` is the sending site. QoS 0.'],
  '$secrets/get': ['device', "Internal: requests the secrets of the device's program. QoS 0."],
  $secrets: [
    'gateway',
    'Internal: the secrets, which only that device can decrypt; or empty, if they may have changed. QoS 0.',
  ],
  'shadow/get': ['device', 'Requests the shadow. Empty, or an object with `clientToken`.'],
  'shadow/get/accepted': ['gateway', 'The whole shadow.', 'Shadow document'],
  'shadow/get/rejected': REJECTED,
  'shadow/update': ['device', 'Updates `state.reported`.', 'Shadow request'],
  'shadow/update/accepted': ACCEPTED,
  'shadow/update/rejected': REJECTED,
  'shadow/update/delta': ['gateway', 'Desired settings that differ from the reported ones.', 'Shadow delta'],
  'shadow/update/documents': [
    'gateway',
    'The shadow before and after a change, as `previous` and `current`, with a `timestamp`.',
  ],
  'shadow/set': ['operator', 'Updates `state.desired`.', 'Shadow request'],
  'shadow/set/accepted': ACCEPTED,
  'shadow/set/rejected': REJECTED,
};

export const OTHERS: Record<string, Topic> = {
  [BROKERS_TOPIC]: [
    'broker',
    'The brokers of the site, for failover. Sent on subscription and on change.',
    'Broker list',
  ],
  '$SYS/lattice/missed': [
    'broker',
    'For a persistent subscriber of `$readings` that subscribes to exactly this topic: the readings that it misses, as JSON with `code`, `message` and, for dropped ones, `count`.',
  ],
  '$SYS/lattice/switches': [
    'broker',
    'Internal. Automations subscribe to it to list their switches, which an unavailable broker then keeps connected.',
  ],
  '$SYS/lattice/receivers': [
    'broker',
    'Internal. Automations subscribe to it to ask whether a device would receive an action.',
  ],
  '$SYS/lattice/key': [
    'broker',
    'After a [key rotation](../encryption.md#replace-the-site-key), answers a device that subscribes with its new password and release key. Sent on that connection only.',
  ],
  '$SYS/lattice/broker': ['broker', 'Health without `links`, `streams` and `bridges`.', 'Broker health'],
  '$SYS/lattice/links/{peer}': ['broker', 'One item of `links`; empty when removed.', 'Broker health'],
  '$SYS/lattice/streams/{to}': ['broker', 'One item of `streams`; empty when removed.', 'Broker health'],
  '$SYS/lattice/bridges/{id}': ['broker', 'One item of `bridges`; empty when removed.', 'Broker health'],
  '$SYS/broker/#': ['broker', '[Statistics](../mosquitto.md#sys-topics) under the names that Mosquitto uses.'],
  '$SYS/broker/connection/{client}/state': ['bridge', 'Status and will of a Mosquitto bridge: `1` or `0`. Retained.'],
  '$SYS/{id}/new/clients': ['broker', 'The id of a client that connected.'],
  '$SYS/{id}/disconnect/clients': ['broker', 'The id of a client that disconnected.'],
  '$readings/{site}/{device}': [
    'gateway',
    'Every stored reading, [decoded and corrected](../mqtt.md#the-readings-stream). QoS 1.',
  ],
  '$share/{group}/{filter}': ['', 'Shared subscription: each message goes to one member of the group in the mesh.'],
  '$shard/{n}/{filter}': ['', `Subscribes to the devices of one shard, 0 to ${SHARD_COUNT - 1}, or \`+\` for all.`],
  'lattice/alerts/{site}/{rule}': [
    'gateway',
    'An [alert](../alerts.md) fired or recovered. QoS 1.',
    'Alert notification',
  ],
  '$feed/request': ['gateway', 'Internal: fetches and commits ingested messages.'],
  '$feed/response': ['broker', 'Internal: the response, sent to the requesting connection only.'],
  'homeassistant/device/{id}/config': ['gateway', 'Home Assistant device discovery. Retained.'],
  'homeassistant/{platform}/{id}/{metric}/config': [
    'gateway',
    'Per-sensor discovery, with `discovery: openhab`. Retained.',
  ],
  'homeassistant/lattice/{id}/state': ['gateway', 'The [latest values](../home-assistant.md#values) of a device.'],
  'homeassistant/lattice/{id}/availability': ['gateway', 'Whether a device is `online` or `offline`. Retained.'],
  [HOME_ASSISTANT_STATUS_TOPIC]: ['Home Assistant', 'Its birth message and last will. Readers may publish it too.'],
  'lattice/v1/{site}/influxdb/{account}/{device}': [
    'broker',
    "Internal: an [InfluxDB client's](../http.md#influxdb-clients) points.",
  ],
  [accountTopic('{site}', '{name}')]: ['CLI', 'Internal: one encrypted [account](../accounts.md). Retained.'],
};

const INTRO = `Topics have the form \`${MESH_ROOT}/{site}/{device}/{kind}\`. A site or device name is 1 to 64 letters, digits, dots, dashes
and underscores; brokers and gateways use their id as \`{device}\`. Any topic is limited to ${TOPIC_BYTES_MAX} bytes.
A device may subscribe to its own topics, and operators and readers to those of all devices; readers get no calls. See [Devices](../devices.md) for examples.`;

/** Builds the MQTT reference page. Its ACL columns are computed with the broker's own permission checks. */
export function mqttPage(kinds: readonly TopicKind[] = TOPIC_KINDS): string {
  requireNone(
    'Topic kinds without a description',
    kinds.filter((kind) => !KINDS[kind]?.[1]),
  );
  const roles = (may: typeof mayPublish, topic: string): string =>
    (['device', 'reader', 'operator'] as const).filter((role) => may({ username: 'd', role }, 's', topic)).join(', ');
  const row = (name: string, [publisher, meaning, ...payloads]: Topic, allowed: string): string[] => [
    code(name),
    publisher,
    meaning,
    payloads.map(linkTo).join(', '),
    allowed || 'internal',
  ];
  const sample = (topic: string): string =>
    topic
      .replace('{filter}', meshTopic('s', 'd', 'state'))
      .replace('{site}', 's')
      .replace('{device}', 'd')
      .replace('{n}', '0');
  return page(
    'MQTT reference',
    INTRO,
    '## Mesh topics',
    table(
      ['Kind', 'Sent by', 'Meaning', 'Payload', 'Roles that may publish'],
      kinds.map((kind) => row(kind, KINDS[kind], roles(mayPublish, meshTopic('s', 'd', kind)))),
    ),
    '## Other topics',
    '`$SYS` topics are local to each broker.',
    table(
      ['Topic', 'Sent by', 'Meaning', 'Payload', 'Roles that may subscribe'],
      Object.entries(OTHERS).map(([name, topic]) => row(name, topic, roles(maySubscribe, sample(name)))),
    ),
    '## Sensor metrics',
    'These names have a known unit and must be numbers. Other metrics are stored without a unit.',
    table(
      ['Metric', 'Label', 'Symbol', 'UCUM unit'],
      Object.entries(METRICS).map(([name, { label, symbol, unit }]) => [code(name), label, symbol, code(unit)]),
    ),
    '## Payloads',
    'All of these are JSON. `[]` is a list item, and `*` is any key.',
    ...Object.entries(PAYLOADS).flatMap(([name, [schema, note]]) => [`### ${name}`, note, payloadTables(schema)]),
  );
}

function payloadTables(payload: z.ZodType): string {
  const json = jsonSchemaOf(payload);
  const rows = (variant: unknown): string[][] =>
    fieldsOf(variant).map(({ path, schema, isRequired }) => [code(path), typeOf(schema), isRequired ? 'yes' : '']);
  return (json.anyOf ?? [json])
    .map((variant) => table(['Field', 'Type', 'Required'], rows(variant)))
    .join('\n\nor\n\n');
}
