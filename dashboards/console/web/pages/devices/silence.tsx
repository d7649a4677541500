import { useState } from 'preact/hooks';
import type { DeviceSnapshot } from '../../../../../core/operations/device-view.ts';
import { DEVICES } from '../../../../../core/operations/devices.ts';
import { silenceText } from '../../../../../core/protocol/liveness/words.ts';
import { gateway } from '../../api.ts';
import { FormDialog, TextField } from '../../components/index.ts';
import { exactDuration } from '../../format.ts';
import { durationMsOf, optional } from '../../input.ts';
import { useIsOperator } from '../../session.ts';

const LABEL = 'Silent after';

/** Says how long a device may send nothing, and lets an operator change that. */
export function SilenceSetting({ entry, onSaved }: { entry: DeviceSnapshot; onSaved: () => void }) {
  const { site, device, silence, alarmAfterMs, liveness } = entry;
  const [[text, setText], isOperator] = [useState<string>(), useIsOperator()];
  if (silence === undefined) return null;
  const open = (): void => setText(silence.source === 'set' ? exactDuration(silence.limitMs ?? 0) : '');
  const save = async (): Promise<void> => {
    const body = { silentAfterMs: optional(durationMsOf, LABEL, text) ?? null };
    await gateway(DEVICES.label, { params: { site, device }, body }).then(onSaved);
  };
  const unwatched = `No alarm tells you of its silence${liveness === 'away' ? ' while it is put away' : ''}.`;
  const hint = 'Such as 1 hour. Leave it empty to follow how often the device reports.';
  return (
    <>
      <p>{`${silenceText(silence, alarmAfterMs)} ${alarmAfterMs === undefined ? unwatched : ''}`}</p>
      {isOperator && (
        <div>
          <button type="button" class="quiet" onClick={open}>
            Change silence limit
          </button>
        </div>
      )}
      {text !== undefined && (
        <FormDialog title="Silence limit" submitLabel="Save" onSubmit={save} onClose={() => setText(undefined)}>
          <TextField label={LABEL} name="silentAfterMs" hint={hint} value={text} onInput={setText} />
        </FormDialog>
      )}
    </>
  );
}
