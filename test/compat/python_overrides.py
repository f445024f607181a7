"""Prints the calls in the Python package NEW that would fail in a subclass written for a package in OLD.

usage: python_overrides.py NEW OLD...

A program may override a public method with the signature of its release.  The package must then not pass that method
an argument which came later, unless the program has given it: see if_given and taking in wkim/_compat.py.
The type of an object is not known here, so each call is compared with every method of its name that could take it.
A call through the class, as in Node.history(self), reaches no override.
"""
import ast
import pathlib
import sys


def modules(folder):
    return {path.relative_to(folder): ast.parse(path.read_text()) for path in sorted(pathlib.Path(folder).rglob("*.py"))}


def methods(trees):
    """The parameters of each public method by (class, name).  An inherited method counts for the subclass, too."""
    classes = [node for tree in trees.values() for node in tree.body if isinstance(node, ast.ClassDef)]

    def of_class(kind):
        bases = {base.id for base in kind.bases if isinstance(base, ast.Name)} - {kind.name}
        inherited = {name: args for base in classes if base.name in bases for name, args in of_class(base).items()}
        return inherited | {node.name: node.args for node in kind.body
                            if isinstance(node, (ast.FunctionDef, ast.AsyncFunctionDef)) and not node.name.startswith("_")}
    return {(kind.name, name): args for kind in classes for name, args in of_class(kind).items()}


def excess(call, parameters):
    """The arguments of the call that these parameters do not take."""
    names = {parameter.arg for parameter in parameters.args + parameters.kwonlyargs}
    found = [] if parameters.kwarg else [word.arg for word in call.keywords if word.arg and word.arg not in names]
    if not parameters.vararg and len(call.args) >= len(parameters.posonlyargs + parameters.args):
        found.append(f"argument {len(call.args)}")
    return found


def method_calls(trees, class_names):
    for path, tree in trees.items():
        for call in ast.walk(tree):
            if (isinstance(call, ast.Call) and isinstance(call.func, ast.Attribute)
                    and ast.unparse(call.func.value) not in class_names):
                yield path, call


def breaks(new_folder, old_folders):
    trees = modules(new_folder)
    new, releases = methods(trees), [methods(modules(folder)) for folder in old_folders]
    for path, call in method_calls(trees, {kind for kind, _ in new}):
        for (kind, name), parameters in new.items():
            if name != call.func.attr or excess(call, parameters):
                continue
            where = f"{path}:{call.lineno}: an override of {kind}.{name}"
            released = [release[kind, name] for release in releases if (kind, name) in release]
            yield from (f"{where} may not take {argument}" for old in released for argument in excess(call, old))
            unpacked = [ast.unparse(word.value) for word in call.keywords if not word.arg]
            has_grown = any(len(old.args + old.kwonlyargs) < len(parameters.args + parameters.kwonlyargs) for old in released)
            yield from (f"{where} may not take **{text}" for text in unpacked if has_grown and not text.startswith("if_given("))


if __name__ == "__main__":
    for line in dict.fromkeys(breaks(sys.argv[1], sys.argv[2:])):
        print(line)
