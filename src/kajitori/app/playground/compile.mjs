// Compiles the files of sources.zip into compiled.zip. Without docstrings, assertions and columns, it is a third smaller.
import { readFileSync, writeFileSync } from "node:fs";
import { loadPyodide } from "./pyodide.mjs";

const pyodide = await loadPyodide({ env: { PYTHONNODEBUGRANGES: "1" } });
pyodide.FS.writeFile("sources.zip", readFileSync("sources.zip"));
try {
  pyodide.runPython(`
import ast, gc, importlib.util, marshal, zipfile

def without_signature_types(tree):
    # Each signature's annotations would become a function. Libraries may read theirs, but Kajitori does not.
    for node in ast.walk(tree):
        if isinstance(node, ast.arg):
            node.annotation = None
        elif isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef):
            node.returns = None
    return tree

gc.disable()
header = importlib.util.MAGIC_NUMBER + (1).to_bytes(4, "little") + bytes(8)  # PEP 552: not checked against a source
with zipfile.ZipFile("sources.zip") as sources, zipfile.ZipFile("compiled.zip", "w") as compiled:
    for name in sources.namelist():
        source = sources.read(name)
        if name.startswith("kajitori/"):
            source = without_signature_types(ast.parse(source, name))
        code = compile(source, name, "exec", dont_inherit=True, optimize=2)
        compiled.writestr(name, header + marshal.dumps(code))
`);
} catch (error) {
  console.error(error.message);
  process.exit(1);
}
writeFileSync("compiled.zip", pyodide.FS.readFile("compiled.zip"));
