# The checks that are turned off object to ordinary C, or repeat the build's -Wconversion.
Checks:
  - -*
  - bugprone-*
  - -bugprone-assignment-in-if-condition
  - -bugprone-branch-clone
  - -bugprone-casting-through-void
  - -bugprone-easily-swappable-parameters
  - -bugprone-empty-catch
  - -bugprone-exception-escape
  - -bugprone-implicit-widening-of-multiplication-result
  - -bugprone-inc-dec-in-conditions
  - -bugprone-macro-parentheses
  - -bugprone-misplaced-widening-cast
  - -bugprone-multi-level-implicit-pointer-conversion
  - -bugprone-narrowing-conversions
  - -bugprone-not-null-terminated-result
  - -bugprone-reserved-identifier
  - -bugprone-sizeof-expression
  - -bugprone-suspicious-include
  - -bugprone-suspicious-missing-comma
  - -bugprone-suspicious-string-compare
  - -bugprone-switch-missing-default-case
  - -bugprone-unsafe-functions
  - clang-analyzer-core.*
  - clang-analyzer-cplusplus.*
  - clang-analyzer-unix.*
  - -clang-analyzer-unix.BlockInCriticalSection
  - -clang-analyzer-unix.Errno
  - -clang-analyzer-unix.StdCLibraryFunctions
  - -clang-analyzer-unix.Stream
  - clang-diagnostic-*
  - misc-redundant-expression
  - readability-misleading-indentation
WarningsAsErrors: '*'
# Each new header is checked as a file of its own, and the older ones are exempt.
HeaderFilterRegex: ''
# A shallow analysis takes a fraction of the time and invents fewer impossible paths.
ExtraArgs: [-Xclang, -analyzer-config, -Xclang, 'mode=shallow,max-nodes=20000']
