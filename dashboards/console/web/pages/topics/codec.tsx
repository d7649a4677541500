import { useState } from 'preact/hooks';
import { decodeText } from '../../../../../core/base/bytes/text.ts';
import { INPUTS } from '../../../../../core/operations/inputs.ts';
import { gateway } from '../../api.ts';
import { ErrorMessage, Field, FormDialog, TextField } from '../../components/index.ts';
import { useDebounced, useGateway, useResource } from '../../hooks.ts';
import { Explained } from './message.tsx';

const TEMPLATE = `// input: bytes, fPort, recvTime, topic, text
function decodeUplink(input) {
  const [high, low] = input.bytes;
  return { data: { level: high * 256 + low } };
}
`;

/** Edits the codec of a new or existing rule, and previews it on the topic's last messages. */
export function CodecDialog({ onClose, ...props }: { topic: string; onClose: () => void }) {
  const stored = useGateway(INPUTS.sources, {});
  const [topic, setTopic] = useState(props.topic);
  const [device, setDevice] = useState('');
  const [port, setPort] = useState('');
  const [edited, setSource] = useState<{ codec: string; file?: string | undefined }>();
  const [fileError, setFileError] = useState<string>();
  const { rule: former, revision } = stored.data?.rules.find(({ rule }) => rule.topic === topic) ?? {};
  const { codec = TEMPLATE, file } = edited ?? former ?? {};
  const rule = { topic, codec, file, device: device.trim() || undefined, port: port ? Number(port) : undefined };
  const key = useDebounced(stored.data && topic ? JSON.stringify(rule) : undefined, 400);
  const { data, error } = useResource(key, (signal) => gateway(INPUTS.add, { body: { rule, dryRun: true }, signal }));
  const load = async (event: { currentTarget: HTMLInputElement }): Promise<void> => {
    const chosen = event.currentTarget.files?.[0];
    if (chosen === undefined) return;
    try {
      setSource({ codec: decodeText(new Uint8Array(await chosen.arrayBuffer())), file: chosen.name });
      setFileError(undefined);
    } catch {
      setFileError('This file cannot be read. Save it as UTF-8, and choose it again.');
    }
  };
  const save = () => gateway(INPUTS.add, { query: { revision }, body: { rule } });
  return (
    <FormDialog title="Codec" submitLabel="Save" isLoading={!stored.data} onSubmit={save} onClose={onClose}>
      <TextField label="Topic" required value={topic} onInput={setTopic} />
      <div class="field-row">
        <TextField label="Device" placeholder={data?.rule.device ?? ''} value={device} onInput={setDevice} />
        <TextField label="Port" placeholder={`${former?.port ?? ''}`} value={port} onInput={setPort} />
      </div>
      <Field label="Load a file" error={fileError}>
        {(control) => <input {...control} type="file" onChange={load} />}
      </Field>
      {stored.data && (
        <TextField label="JavaScript" rows={12} value={codec} onInput={(codec) => setSource({ codec, file })} />
      )}
      <ErrorMessage error={stored.error ?? error} />
      {data?.previews.length === 0 && <p class="hint">There is no recent message on this topic to preview.</p>}
      {data?.previews.map((each) => [
        <code key={each.sample}>{each.topic === topic ? each.sample : `${each.topic} ${each.sample}`}</code>,
        <Explained key="result" result={each.result} />,
      ])}
    </FormDialog>
  );
}
