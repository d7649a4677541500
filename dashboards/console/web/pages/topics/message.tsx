import type { ExplainedDevice, Explanation } from '../../../../../core/inputs/explain.ts';
import { DEVICES } from '../../../../../core/operations/devices.ts';
import type { TopicMessage } from '../../../feed/topic-log.ts';
import { gateway } from '../../api.ts';
import { Ago, CodeBlock, ErrorMessage, Facts } from '../../components/index.ts';
import { bytes, count } from '../../format.ts';
import { useResource } from '../../hooks.ts';
import type { Topic } from './branches.tsx';

const DECODE_MS = 3_000;

export function Message({ row, message }: { row: Topic; message: TopicMessage }) {
  const { topic, input } = row;
  const { text, isBinary, payloadBase64 } = message;
  const isDecoded = payloadBase64 !== undefined && (Boolean(input) || !/^(mesh\/v1\/|\$)/.test(topic));
  const { data, error } = useResource(
    isDecoded ? topic : undefined,
    (signal) => gateway(DEVICES.decode, { body: { topic, payloadBase64: payloadBase64! }, signal }),
    DECODE_MS,
  );
  return (
    <div class="card-body">
      <code>{topic}</code>
      <Facts
        items={[
          ['Stored as readings', input === undefined ? 'Unknown' : input === null ? 'No' : `Yes, by ${input}`],
          ['Messages', count(row.count)],
          ['Latest', row.isRetained ? 'Retained' : <Ago key="ago" atMs={row.atMs} />],
          ['Size', bytes(row.bytes)],
        ]}
      />
      <h3>{isBinary ? 'Payload (hexadecimal)' : 'Payload'}</h3>
      <CodeBlock text={text} label="the payload" />
      {payloadBase64 === undefined && (
        <p class="hint warning">Only its beginning is shown. To decode it, use lattice decode.</p>
      )}
      <ErrorMessage error={error} />
      {data && <h3>Decoded</h3>}
      {data && <Explained result={data} />}
    </div>
  );
}

export function Explained({ result: { reason, error, devices } }: { result: Explanation }) {
  return (
    <>
      {reason && <p>{reason}</p>}
      {error && (
        <p class="fault">
          Rejected: {error.message} <code>{error.code}</code>
        </p>
      )}
      {devices.map((device) => (
        <Decoded key={device.device} result={device} />
      ))}
    </>
  );
}

function Decoded({
  result: { device, availability, time, fields = {}, units = {}, issues = [], error },
}: {
  result: ExplainedDevice;
}) {
  const items = Object.entries(fields).map(
    ([name, value]) => [name, `${value} ${Object.hasOwn(units, name) ? units[name] : ''}`] as const,
  );
  if (time !== undefined && fields['tq'] !== 'none') items.unshift(['Time', `${time} `]);
  return (
    <>
      <Facts items={[['Device', device], ...(availability ? [['State', availability] as const] : []), ...items]} />
      {issues.map(({ field, reason }) => (
        <p key={field} class="hint warning">
          {field} {reason}.
        </p>
      ))}
      {error && (
        <p class="fault">
          Rejected: {error.message} <code>{error.code}</code>
        </p>
      )}
    </>
  );
}
