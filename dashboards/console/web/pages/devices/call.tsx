import { useState } from 'preact/hooks';
import { DEVICES } from '../../../../../core/operations/devices.ts';
import { type DeviceParams, gateway } from '../../api.ts';
import { Card, CodeBlock, ErrorMessage, Form, TextField } from '../../components/index.ts';
import { useAction } from '../../hooks.ts';
import { jsonObjectOf } from './json-object.ts';

export function CallCard({ params: device }: { params: DeviceParams }) {
  const [method, setMethod] = useState('');
  const [params, setParams] = useState('');
  const [result, setResult] = useState<string>();
  const action = useAction();
  const submit = async (): Promise<void> => {
    setResult(undefined);
    const body = { method: method.trim(), params: jsonObjectOf('Arguments', params) };
    const response = await gateway(DEVICES.call, { params: device, body });
    setResult(JSON.stringify(response.result ?? null, null, 2));
  };
  return (
    <Card title="Call a method" id="call">
      <Form action={action} class="card-body form" onSubmit={submit}>
        <div class="field-row">
          <TextField
            label="Method"
            hint="identify lists the device's methods."
            placeholder="such as ping"
            required
            maxLength={64}
            value={method}
            onInput={setMethod}
          />
          <TextField
            label="Arguments"
            hint="A JSON object."
            placeholder='{"lines": 20}'
            value={params}
            onInput={setParams}
          />
        </div>
        <div class="actions">
          <button type="submit" class="primary" aria-disabled={action.isBusy}>
            {action.isBusy ? 'Calling…' : 'Call'}
          </button>
        </div>
        <ErrorMessage error={action.error} />
        <div role="status">{result !== undefined && <CodeBlock text={result} label="the result" />}</div>
      </Form>
    </Card>
  );
}
