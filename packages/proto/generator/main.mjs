// Generates src/generated/*.ts from proto/*.proto: a types module and a codec module per file, and one module of
// descriptors.
//
//   node packages/proto/generator/main.mjs           writes the files
//   node packages/proto/generator/main.mjs --check   fails if the files are out of date
import { readFile, readdir, writeFile } from 'node:fs/promises';
import { format } from 'oxfmt';
import style from '../../../.oxfmtrc.json' with { type: 'json' };
import { emitCodec } from './emit-codec.mjs';
import { emitDescriptors } from './emit-descriptors.mjs';
import { emitTypes } from './emit-types.mjs';
import { stem } from './names.mjs';
import { parseProto } from './parse.mjs';

const sources = new URL('../proto/', import.meta.url);
const target = new URL('../src/generated/', import.meta.url);

async function generate() {
  const names = (await readdir(sources)).filter((name) => name.endsWith('.proto')).toSorted();
  const files = await Promise.all(names.map(async (name) => parseProto(await readFile(new URL(name, sources), 'utf8'), name)));
  const generated = new Map();
  for (const file of files) {
    generated.set(`${stem(file)}.ts`, emitTypes(files, file));
    generated.set(`${stem(file)}.codec.ts`, emitCodec(files, file));
  }
  generated.set('descriptors.ts', emitDescriptors(files));
  for (const [name, source] of generated) {
    const { code, errors } = await format(name, source, style);
    if (errors.length > 0) throw new Error(`the generated ${name} does not parse: ${errors[0].message}`);
    generated.set(name, code);
  }
  return generated;
}

async function check(generated) {
  const present = await readdir(target);
  const stale = present.filter((name) => !generated.has(name));
  for (const [name, source] of generated) {
    if (!present.includes(name) || (await readFile(new URL(name, target), 'utf8')) !== source) stale.push(name);
  }
  if (stale.length > 0) throw new Error(`generated files are out of date: ${stale.toSorted().join(', ')}; run \`npm run generate\``);
}

const generated = await generate();
if (process.argv.includes('--check')) await check(generated);
else for (const [name, source] of generated) await writeFile(new URL(name, target), source);
