import { useState } from 'preact/hooks';
import { parseAttribute } from '../../../../../core/operations/device-batches.text.ts';
import { DEVICE_BATCHES } from '../../../../../core/operations/device-batches.ts';
import { DEVICES } from '../../../../../core/operations/devices.ts';
import type { Attributes } from '../../../../../core/protocol/index.ts';
import { type DeviceParams, gateway } from '../../api.ts';
import { FormDialog, TextField } from '../../components/index.ts';
import { useGateway } from '../../hooks.ts';
import { FieldError } from '../../input.ts';
import { useIsOperator } from '../../session.ts';
import { linesOf } from './preview-form.tsx';

const LABEL = 'Attributes';

export function attributesIn(text: string): Attributes {
  const pairs = linesOf(text).map((line) => {
    const pair = parseAttribute(line);
    if (pair === undefined) throw new FieldError(LABEL, `“${line}” lacks a name and =, as in type=freezer.`);
    return pair;
  });
  const twice = pairs.find(([key], at) => pairs.findIndex(([other]) => other === key) < at);
  if (twice) throw new FieldError(LABEL, `${twice[0]} occurs twice.`);
  return Object.fromEntries(pairs);
}

export function AttributesField(props: { value: string; onInput: (text: string) => void }) {
  const hint = 'One to a line, such as type=freezer or max=-15. With no value, as in max=, it is removed.';
  return <TextField label={LABEL} name="attributes" hint={hint} rows={4} {...props} />;
}

/** Shows a device's attributes, and lets an operator edit them. Only edited ones are sent, so that concurrent changes survive. */
export function DeviceAttributes({ params }: { params: DeviceParams }) {
  const { data, reload } = useGateway(DEVICE_BATCHES.rows, { query: { device: params.device } });
  const [[text, setText], isOperator] = [useState<string>(), useIsOperator()];
  if (data === undefined) return null;
  const known = new Map(Object.entries(data.rows[0]?.attributes ?? {}));
  const lines = [...known].map((pair) => pair.join('='));
  const save = async (): Promise<void> => {
    const wanted = { ...Object.fromEntries([...known].map(([key]) => [key, ''])), ...attributesIn(text ?? '') };
    const attributes = Object.fromEntries(Object.entries(wanted).filter(([key, value]) => value !== known.get(key)));
    await gateway(DEVICES.label, { params, body: { attributes } }).then(reload);
  };
  return (
    <>
      {lines[0] && <p>Attributes: {lines.join(', ')}</p>}
      {isOperator && (
        <div>
          <button type="button" class="quiet" onClick={() => setText(lines.join('\n'))}>
            Edit attributes
          </button>
        </div>
      )}
      {text !== undefined && (
        <FormDialog title="Edit attributes" submitLabel="Save" onSubmit={save} onClose={() => setText(undefined)}>
          <AttributesField value={text} onInput={setText} />
        </FormDialog>
      )}
    </>
  );
}
