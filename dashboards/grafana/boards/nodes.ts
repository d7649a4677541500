import type { Dashboard } from '@grafana/grafana-foundation-sdk/dashboard';
import { type BrokerHealth, MEASUREMENTS } from '../../../core/protocol/index.ts';
import { board } from '../board.ts';
import type { Dialect } from '../dialects/dialect.ts';
import { type GatewayField, nodePanels } from '../node-panels.ts';

/** Totals over a broker's links, streams and bridges, computed by the gateway that stores its health. */
type LinkField =
  | 'linksUp'
  | 'linksDown'
  | 'linkBacklogMessages'
  | 'linkBacklogBytes'
  | 'linkBacklogAgeMs'
  | 'linkSent'
  | 'linkReceived'
  | 'linkForwarded'
  | 'linkResends'
  | 'linkDuplicates'
  | 'linkRetainedHealed'
  | 'linkDropped'
  | 'bridgeQueued';
type NoNumber = 'kind' | 'node' | 'atMs' | 'links' | 'streams' | 'bridges' | 'urls' | 'isDraining';
type BrokerField = Exclude<keyof BrokerHealth, NoNumber> | LinkField;

export function gateways(dialect: Dialect): Dashboard {
  const gatewayPanels = nodePanels<GatewayField>(dialect, MEASUREMENTS.gateway);
  return board(dialect, {
    name: 'gateways',
    description: 'Ingest from the brokers to the store: throughput, latency, and refused or dropped readings.',
    measurement: MEASUREMENTS.gateway,
    scope: ['site'],
    panels: [
      gatewayPanels.last('Uptime', 'uptimeS', 6, 's'),
      gatewayPanels.last('Shards', 'shards', 6),
      gatewayPanels.last('Devices per gateway', 'devices', 6),
      gatewayPanels.last('Missing readings', 'missingTotal', 6),
      gatewayPanels.rate('Received per second', ['receivedTotal']),
      gatewayPanels.rate('Stored per second', ['storedTotal'], {
        stacked: true,
        description: "Stacked, so the top line is the site's total.",
      }),
      gatewayPanels.level('End-to-end latency', ['storedP50Ms', 'storedP99Ms'], {
        unit: 'ms',
        description: 'From device timestamp to storage: p50 and p99 over the last minute.',
      }),
      gatewayPanels.level('Buffered readings', ['bufferReadings']),
      gatewayPanels.rate('Not stored, per second', ['rejectedTotal', 'droppedTotal', 'duplicatesTotal'], {
        description: 'Refused as invalid, dropped at a limit, or deduplicated.',
      }),
      gatewayPanels.level('Buffer size', ['bufferBytes'], { unit: 'bytes' }),
      gatewayPanels.level('Resident memory', ['rssBytes'], { unit: 'bytes', width: 24 }),
    ],
  });
}

export function brokers(dialect: Dialect): Dashboard {
  const brokerPanels = nodePanels<BrokerField>(dialect, MEASUREMENTS.broker);
  return board(dialect, {
    name: 'brokers',
    description: 'Clients, messages and queues of each broker, and the links between brokers.',
    measurement: MEASUREMENTS.broker,
    scope: ['site'],
    panels: [
      brokerPanels.last('Uptime', 'uptimeS', 6, 's'),
      brokerPanels.last('Clients', 'connections', 6),
      brokerPanels.last('Links up', 'linksUp', 6),
      brokerPanels.last('Links down', 'linksDown', 6),
      brokerPanels.rate('Published per second', ['publishedTotal']),
      brokerPanels.rate('Delivered per second', ['deliveredTotal']),
      brokerPanels.level('Commit latency, p99', ['commitP99Ms'], {
        unit: 'ms',
        description: 'From message arrival to fsync, which precedes the acknowledgement.',
      }),
      brokerPanels.level('Queued for offline or slow sessions', ['queued']),
      brokerPanels.rate('Federation messages per second', ['linkSent', 'linkReceived', 'linkForwarded'], {
        description: 'Sent from local clients, received for local clients, and forwarded for other brokers.',
      }),
      brokerPanels.rate('Retransmits, duplicates and repairs per second', [
        'linkResends',
        'linkDuplicates',
        'linkRetainedHealed',
      ]),
      brokerPanels.level('Federation backlog', ['linkBacklogMessages']),
      brokerPanels.level('Federation backlog age', ['linkBacklogAgeMs'], {
        unit: 'ms',
        description: 'Age of the oldest record: normally seconds, but grows while a peer broker is down.',
      }),
      brokerPanels.level('Federation backlog size', ['linkBacklogBytes'], {
        unit: 'bytes',
        description: 'Approximate journal space; a record counts once per broker that still needs it.',
      }),
      brokerPanels.level('Queued for bridges', ['bridgeQueued']),
      brokerPanels.rate('Refused and dropped per second', ['refusedTotal', 'droppedTotal', 'linkDropped']),
      brokerPanels.level('Sessions, subscriptions, retained', ['sessions', 'subscriptions', 'retained']),
      brokerPanels.level('Journal', ['journalBytes'], { unit: 'bytes' }),
      brokerPanels.level('Resident memory', ['rssBytes'], { unit: 'bytes' }),
    ],
  });
}
