module wkim

go 1.27
