import { plainPem } from '../text/decode-text.ts';

export type PemBlock = { readonly label: string; readonly bytes: Buffer };

const block =
  /^-----BEGIN ([^\r\n]*)-----[ \t\r]*\n((?:(?!-----)[^])*)^-----END \1-----[ \t\r]*$/gm;
const base64 = /^[A-Za-z0-9+/]*={0,2}$/;

/** The blocks of a PEM file. As in Go, other text and damaged blocks are skipped. */
export function readPem(file: Uint8Array): readonly PemBlock[] {
  const found = plainPem(file).toString('latin1').matchAll(block);
  return [...found].flatMap(([, label = '', body = '']) => {
    const text = body.replace(/^[^\n:]*:.*$|[ \t\r\n]/gm, '');
    const isWhole = base64.test(text) && text.length % 4 === 0;
    return isWhole ? [{ label, bytes: Buffer.from(text, 'base64') }] : [];
  });
}

/** The contents of the blocks with the label CERTIFICATE. */
export function certificatesIn(file: Uint8Array): readonly Buffer[] {
  return readPem(file).flatMap(({ label, bytes }) => (label === 'CERTIFICATE' ? [bytes] : []));
}

export function pemText(label: string, content: Buffer): string {
  const lines = content.toString('base64').replace(/.{64}(?=.)/g, '$&\n');
  return `-----BEGIN ${label}-----\n${lines}\n-----END ${label}-----\n`;
}
