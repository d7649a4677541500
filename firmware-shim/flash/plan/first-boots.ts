/**
 * First-boot mechanisms. `cloud-init`: Raspberry Pi OS on Debian 13, and Ubuntu. `firstrun`: Raspberry Pi OS up to Debian 12.
 * `rpi-preseed`: cloud-init's successor.
 */
export const FIRST_BOOTS = ['cloud-init', 'firstrun', 'rpi-preseed'] as const;
export type FirstBoot = (typeof FIRST_BOOTS)[number];

/** Reads a file of the boot partition as it was before flashing; undefined if it does not exist. */
export type ReadBootFile = (path: string) => string | undefined;

export interface FirstBootFiles {
  files: Record<string, string>;
  /** The file that includes the card's own settings, which may be secret. */
  merged?: string | undefined;
  /** Appended to cmdline.txt. */
  parameters: readonly string[];
}
