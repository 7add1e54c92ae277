/* bytes.js: any bytes as text, indented JSON or a hex dump, and in addresses. A string of bytes has one character for each byte. */

const hex = (n, digits = 2) => n.toString(16).padStart(digits, "0");
const bytesOfText = text => Array.from(new TextEncoder().encode(text), byte => String.fromCharCode(byte)).join("");
const bytesOfUri = uri => uri.replace(/%([\da-f]{2})/gi, (_, digits) => String.fromCharCode(parseInt(digits, 16)));
const uriOfBytes = raw => raw.replace(/[^\w.~-]/g, byte => "%" + hex(byte.charCodeAt(0)).toUpperCase());
const escapeBytes = raw => raw.replace(/[^]/g, byte => "\\x" + hex(byte.charCodeAt(0)));

/* STRING is one of /v1/key: it has either TEXT or BASE64. */
const bytesOf = string => string.text === undefined ? atob(string.base64) : bytesOfText(string.text);

function stringOf(raw) {
	try {
		return {text: decodeURIComponent(uriOfBytes(raw)), length: raw.length};
	} catch (error) {
		return {base64: btoa(raw), length: raw.length};
	}
}

/* Runs of characters that cannot be seen or that reorder a line. A value keeps its line ends and tabs. */
const UNSEEN_IN_NAME = /((?:(?! )[\p{Cc}\p{Cf}\p{Z}])+)/u, UNSEEN_IN_VALUE = /((?:(?![ \n\t])[\p{Cc}\p{Cf}\p{Z}])+)/u;

/* Returns the first MOST characters of STRING in pieces: plain ones at even indexes, and escapes such as \x00 at odd ones. */
function piecesOf(string, unseen, most = Infinity) {
	if (string.text === undefined) return bytesOf(string).slice(0, most).split(/([^ -~]+)/).map((piece, i) => i % 2 ? escapeBytes(piece) : piece);
	return [...string.text].slice(0, most).join("").split(unseen).map((piece, i) => i % 2 ? escapeBytes(bytesOfText(piece)) : piece);
}

/* Escapes are marked, so that they differ from a value that contains a backslash. */
function putPieces(element, pieces) {
	element.replaceChildren();
	pieces.forEach((piece, i) => element.append(i % 2 ? worded("span", piece, {class: "escape"}) : piece));
}

/* A pattern as people type it: \xff stands for a byte, and other backslashes are the pattern's own. */
const typedOfBytes = raw => piecesOf(stringOf(raw), UNSEEN_IN_NAME).join("");
const bytesOfTyped = typed => bytesOfText(typed).replace(/\\(?:x([\da-f]{2})|\\)/gi, (all, digits) => digits ? String.fromCharCode(parseInt(digits, 16)) : all);

function hexDump(raw, offset, perLine) {
	const lines = [];
	for (let at = 0; at < raw.length; at += perLine) {
		const line = raw.slice(at, at + perLine), digits = Array.from(line, byte => hex(byte.charCodeAt(0))).join(" ");
		lines.push(hex(offset + at, 8) + "  " + digits.padEnd(3 * perLine) + " " + line.replace(/[^ -~]/g, "."));
	}
	return lines.join("\n");
}

const INDENT_MAX = 24;  // levels; without a limit, deep nesting takes quadratic room

/* Indents TEXT if it is JSON. Only white space changes: JSON.stringify would round large numbers, and drop repeated names. */
function indented(text) {
	let depth = 0;
	const newLine = () => "\n" + "  ".repeat(Math.min(depth, INDENT_MAX));
	try {
		if (typeof JSON.parse(text) !== "object") return text;
	} catch (error) {
		return text;
	}
	return text.replace(/"(?:[^"\\]|\\.)*"|\{\}|\[\]|[{}[\],:]|\s+/g, token => {
		const opens = token === "{" || token === "[", closes = token === "}" || token === "]";
		depth += opens - closes;
		if (opens || token === ",") return token + newLine();
		if (closes) return newLine() + token;
		return token === ":" ? ": " : token.trim();
	});
}

