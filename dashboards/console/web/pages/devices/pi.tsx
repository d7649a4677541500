import { useState } from 'preact/hooks';
import { type InstallLine, PI } from '../../../../../core/operations/pi.ts';
import { type CardChoices, flashCommand } from '../../../model/flash-command.ts';
import { type DeviceParams, gateway } from '../../api.ts';
import { CodeBlock, FormDialog, SelectField, TextField } from '../../components/index.ts';
import { useGateway } from '../../hooks.ts';

const NETWORKS: [CardChoices['network'], string][] = [
  ['wifi', 'Wi-Fi'],
  ['hidden', 'Hidden Wi-Fi'],
  ['cable', 'Cable only'],
  ['imager', 'As set in Raspberry Pi Imager'],
];

export const sensorsIn = (text: string): string[] | undefined => text.match(/[^\s,]+/g) ?? undefined;

export function SensorsField({ value, onInput }: { value: string; onInput: (text: string) => void }) {
  const options = ['', ...(useGateway(PI.sensors, {}).data ?? [])].map((name) => [name, name || 'Choose…'] as const);
  const add = (name: string): void => onInput([...(sensorsIn(value) ?? []), name].join(', '));
  const hint = 'For another address or pin, write bme280@0x77 or dht22@17.';
  return (
    <>
      <SelectField label="Add a sensor" value="" options={options} onChange={add} />
      <TextField label="Sensors" name="sensors" {...{ value, onInput, hint }} />
    </>
  );
}

export function PasteLine({ line, isLoopback }: InstallLine) {
  return (
    <>
      <p>Paste this into a terminal on the Pi, and reboot if it asks you to:</p>
      <CodeBlock text={line} label="the line" />
      <p class="hint">It needs 64-bit Raspberry Pi OS, and works once, within an hour.</p>
      {isLoopback && (
        <p class="hint warning">
          The Pi cannot reach Lattice yet. Restart Lattice with <code>--listen 0.0.0.0</code>, then choose Actions,
          Install on a Pi on this device's page.
        </p>
      )}
    </>
  );
}

export function FlashCard(props: Pick<CardChoices, 'name' | 'sensors'>) {
  const [network, setNetwork] = useState<CardChoices['network']>('wifi');
  const [ssid, setSsid] = useState('');
  const [country, setCountry] = useState('');
  const command = flashCommand({ ...props, network, ssid, country });
  const places = network === 'imager' ? "the card's bootfs drive" : 'the image file and the card';
  return (
    <details>
      <summary>Or prepare an SD card</summary>
      <div class="form">
        <SelectField label="Network" value={network} options={NETWORKS} onChange={setNetwork} />
        {(network === 'wifi' || network === 'hidden') && (
          <>
            <TextField label="Wi-Fi name" value={ssid} onInput={setSsid} hint="The command asks for its password." />
            <TextField label="Country" value={country} onInput={setCountry} hint="Two letters, such as DE, GB or US." />
          </>
        )}
        <p>
          {command ? `Fill in ${places}, and run it where Lattice is installed:` : 'Enter both to see the command.'}
        </p>
        {command && <CodeBlock text={command} label="the command" />}
      </div>
    </details>
  );
}

export function InstallDialog({ params, onClose }: { params: DeviceParams; onClose: () => void }) {
  const [sensors, setSensors] = useState('');
  const [line, setLine] = useState<InstallLine>();
  const submit = async (): Promise<unknown> => {
    if (line) return undefined;
    setLine(await gateway(PI.line, { params, body: { sensors: sensorsIn(sensors) } }));
    return 'stay open';
  };
  return (
    <FormDialog
      title="Install on a Pi"
      submitLabel={line ? 'Done' : 'Get the line'}
      onSubmit={submit}
      onClose={onClose}
    >
      <p>
        The same Pi keeps its unsent readings and its sensors, and adds those that you choose. Another Pi replaces it.
      </p>
      {line ? <PasteLine {...line} /> : <SensorsField value={sensors} onInput={setSensors} />}
    </FormDialog>
  );
}
