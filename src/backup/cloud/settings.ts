/** Helpers for reading the settings of any cloud. */
import { readFileSync } from 'node:fs';
import type { FlagValues } from '../../command-line/flag-values.ts';
import { badArguments } from '../../command-support/failure.ts';

export type CaSettings = {
  readonly caFile: string | undefined;
  /** CA certificates as text, so that a container can take them from an optional Secret key. */
  readonly caText: string | undefined;
};

/** Returns the flag's trimmed value. Throws if the flag is given but empty. */
export function textFlag(flags: FlagValues, name: string): string | undefined {
  const text = flags.text(name).trim();
  if (text === '' && flags.isGiven(name)) throw badArguments(`--${name} is empty`);
  return text || undefined;
}

/**
 * Returns the first text that is not blank, trimmed, because a Secret that was made from a file
 * ends with a newline.
 */
export function firstNonBlank(...texts: readonly (string | undefined)[]): string | undefined {
  return texts.map((text) => text?.trim()).find(Boolean);
}

export function endpointUrl(cloud: string, text: string): URL {
  const url = URL.parse(text);
  if (url !== null && /^https?:$/.test(url.protocol)) return url;
  const shown = text.replace(/\?.*/s, ''); // A query may be a SAS token.
  throw badArguments(`the ${cloud} endpoint ${shown} is not a URL with https:// or http://`);
}

export function readCaCertificates(cloud: string, given: CaSettings): string | undefined {
  const { caFile, caText } = given;
  try {
    return caFile === undefined ? caText : readFileSync(caFile, 'utf8');
  } catch (error) {
    const { message } = error as Error;
    throw new Error(`cannot read the ${cloud} server's CA certificates: ${message}`);
  }
}
