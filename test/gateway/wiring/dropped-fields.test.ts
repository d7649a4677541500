import { expect, it } from 'vitest';
import { findingsOf } from '../../../cli/offline/status/findings.ts';
import { refusalLines } from '../../../cli/views/refusal-lines.ts';
import { gapText, gatewayStatusSchema, meshDelivery } from '../../../core/protocol/index.ts';
import { connect, credentials, startBroker } from '../../broker/support/harness.ts';
import { times } from '../../support/costly-messages.ts';
import { eventually } from '../../support/eventually.ts';
import { gatewayAt, OPERATOR } from '../lone-gateway.ts';

it('fails the status over each reading that lost a field to the limit on names, and names the account', async () => {
  const { port } = await startBroker();
  const { url } = await gatewayAt(port, [], { state: { metricNamesMax: 200 } });
  const { mqtt } = await connect(port, credentials('device', 'wordy'));
  const reading = JSON.stringify(Object.fromEntries(times(101, (nth) => [`f${nth}x`, 1])));
  await Promise.all(times(5, () => mqtt.publishAsync('mesh/v1/home/wordy/state', reading, { qos: 1 })));
  const headers = { authorization: `Basic ${btoa(`${OPERATOR.username}:${OPERATOR.password}`)}` };
  await eventually(async () => {
    const gateways = [gatewayStatusSchema.parse(await (await fetch(`${url}/status`, { headers })).json())];
    const delivery = meshDelivery(gateways)!;
    expect(delivery.gaps.map(gapText)).toEqual([
      'gateway-1 lost fields of 5 readings (FIELDS_DROPPED); devices include home/wordy',
    ]);
    expect(findingsOf({ brokers: [], gateways, delivery }).join()).toContain('A loss is not acknowledged');
    expect(refusalLines(gateways)).toEqual(['gateway-1 reached its limit of metric names: 5 refused for "wordy".']);
  });
});
