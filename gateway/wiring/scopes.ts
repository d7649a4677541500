import type { ScopeFacts } from '../../core/auth/index.ts';
import { LatticeError } from '../../core/base/errors/index.ts';
import { referencesOf } from '../../core/protocol/expression/index.ts';
import type { LabelMirror } from '../admin/index.ts';
import type { DeviceNames } from '../edits/index.ts';
import type { MetricSettings } from '../metrics/index.ts';

interface Sources {
  labels: Pick<LabelMirror, 'load' | 'onMoved' | 'locations'>;
  settings: Pick<MetricSettings, 'onChange' | 'formulaVersions'>;
  names: DeviceNames;
  gate: { hasCopy: boolean };
}

/**
 * Gathers the device locations, names and formulas that decide which data a user with restricted access (a scope) may see. Loads nothing
 * until `facts` is first called.
 */
export class Scopes {
  readonly site: string;
  readonly #sources: Sources;
  #facts: ScopeFacts | undefined;
  #namesRevision: number | undefined;

  constructor(site: string, sources: Sources) {
    this.site = site;
    this.#sources = sources;
  }

  /** Returns a cached object until a setting, or the location or name of a device, changes. Throws SETTINGS_NOT_LOADED. */
  async facts(): Promise<ScopeFacts> {
    const sources = this.#sources;
    if (!sources.gate.hasCopy)
      throw new LatticeError('SETTINGS_NOT_LOADED', "The gateway is waiting for the site's settings.");
    const { labels, settings, names } = sources;
    await labels.load();
    const forget = (): void => {
      this.#facts = undefined;
    };
    if (this.#namesRevision === undefined) {
      labels.onMoved(forget);
      settings.onChange(forget);
    }
    if (this.#namesRevision !== names.revision) forget();
    this.#namesRevision = names.revision;
    this.#facts ??= { locations: labels.locations(), formulas: this.#formulas(sources), renamed: names.renamed };
    return this.#facts;
  }

  /**
   * Lists the inputs of each computed metric. Includes earlier versions of each formula, since their results are still stored, and
   * translates the names of devices that were renamed since.
   */
  #formulas({ settings, names }: Sources): ScopeFacts['formulas'] {
    return [...settings.formulaVersions(this.site)].flatMap(({ device, metric, formula, sinceMs }) => {
      const present = (name: string): string => names.moveSince(name, sinceMs)?.to ?? name;
      return [...new Set([device, present(device)])].map((owner): ScopeFacts['formulas'][number] => [
        owner,
        metric,
        referencesOf(formula).map((input) => [input.device ? present(input.device) : owner, input.metric]),
      ]);
    });
  }
}
