module interfaces

go 1.27

require hapax v0.0.0

replace hapax => ../../../src/sdk/go
